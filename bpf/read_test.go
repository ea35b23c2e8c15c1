//go:build linux

package bpf

import (
	"bytes"
	"encoding/binary"
	"math"
	"net/netip"
	"sync/atomic"
	"testing"

	"github.com/anodekv/anode/bpf/model"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/readcache"
	sealing "github.com/anodekv/anode/internal/wire/seal"
)

const (
	testStep   = 15_000_000 // of the address proofs
	testLimit  = 1400
	testReader = wire.CredentialID(0xbeef)
	forEver    = wire.Time(math.MaxInt64 / 2)
)

var testTimes = readcache.Times{Until: forEver, ProofStep: testStep}

// readConfig is the configuration of a leader whose clients have logged in.
func readConfig(f *family) Config {
	c := f.config(testConfig(3, 0))
	c.ClientKey, c.NoteMaster, c.Bootstrap = testClientKey, [wire.KeySize]byte{7, 15: 1}, 11
	c.ProofKey, c.AnswerBytes = [wire.KeySize]byte{5, 15: 5}, testLimit
	return c
}

// cachedRead is a client's read.
type cachedRead struct {
	readcache.Head
	from   wire.Addr
	ticket wire.Ticket // zero in plaintext
	step   int64       // of its proof
}

func newRead(f *family, tag readcache.Tag) cachedRead {
	return cachedRead{Head: readcache.Head{Nonce: 1, Tag: tag, Limit: testLimit, Asks: true},
		from: f.addr(clientAddr), ticket: wire.Ticket{Credential: testReader, Random: 3}, step: testStep}
}

func (r *cachedRead) key(c *Config) wire.Key {
	if r.ticket.Plaintext() {
		return wire.NewKey(c.ClientKey)
	}
	return sealing.NoteKey(sealing.TicketKey(wire.NewKey(c.NoteMaster), r.ticket), c.Bootstrap)
}

func (r *cachedRead) frame(c *Config) wire.Frame {
	proofs := wire.NewAddressProofs(wire.NewKey(c.ProofKey))
	f := wire.Frame{Header: wire.Header{Kind: wire.KindCachedRead, Cluster: c.Cluster, Shard: testShard, Sender: wire.ClientSender,
		Chosen: proofs.InStep(r.from, r.step)}, Body: r.Head.Append(nil)}
	if !r.ticket.Plaintext() {
		sealing.MaskTag(r.key(c), f.Body)
		f.Flags = wire.FlagEncrypted
		f.Body = binary.LittleEndian.AppendUint64(f.Body, uint64(r.ticket.Credential))
		f.Body = binary.LittleEndian.AppendUint64(f.Body, r.ticket.Random)
		f.Body = append(f.Body, make([]byte, sealing.NodeOverhead)...)
	}
	f.Body = append(f.Body, "a read that only the process understands"...)
	return f
}

func (r *cachedRead) datagram(c *Config) []byte {
	return seal(Config{Key: r.key(c).Bytes()}, r.frame(c))
}

// open returns the sealed answer in a reply, or nil if the reply is not authentic, or for another
// nonce.
func (r *cachedRead) open(c *Config, datagram []byte) []byte {
	f, raw, _, err := wire.Parse(bytes.Clone(datagram))
	if err != nil || f.Kind != wire.KindCachedReply || !r.key(c).Verify(raw) {
		return nil
	}
	if !r.ticket.Plaintext() {
		f.Body = f.Body[:len(f.Body)-sealing.SignedOverhead]
		sealing.MaskAnswer(r.key(c), f.Body)
	}
	if nonce, sealed, _ := readcache.ParseAnswer(f.Body); nonce == r.Nonce {
		return sealed
	}
	return nil
}

// reading is a leader whose programs answer reads.
type reading struct {
	kernel     *Kernel
	slot       *Slot
	family     *family
	config     Config
	table      *readcache.Table
	generation readcache.Generation
}

func newReading(t *testing.T, k *Kernel, f *family) *reading {
	l := &reading{kernel: k, family: f, config: readConfig(f), slot: f.open(t, k, replicaAddr(0), testShard)}
	l.begin(t)
	return l
}

func (l *reading) begin(t *testing.T) {
	var err error
	if l.table, l.generation, err = l.slot.BeginReads(l.config); err != nil {
		t.Error(err)
	}
	l.slot.ExtendReads(testTimes)
}

func (l *reading) add(tag readcache.Tag, sealed []byte) {
	l.table.Add(readcache.Name{Tag: tag, Generation: l.generation, Credential: uint64(testReader)}, sealed)
}

// send returns the datagram with which a program answers another one, or nil.
func (l *reading) send(t *testing.T, h hook, from wire.Addr, datagram []byte) []byte {
	v, out := h.run(t, l.kernel, packet(from, l.config.Members[0].Addr, datagram))
	if v != model.Answer {
		return nil
	}
	return out[l.family.udpAt+8:]
}

// read returns the sealed answer to a read, or nil.
func (l *reading) read(t *testing.T, h hook, r *cachedRead) []byte {
	return r.open(&l.config, l.send(t, h, r.from, r.datagram(&l.config)))
}

var testAnswer = bytes.Repeat([]byte("a sealed answer."), 8)

// readRules are reads of the tag 9, for which the table has an entry.
var readRules = []struct {
	name   string
	change func(*testing.T, *reading, *cachedRead)
	want   string
}{
	{"a hit", func(*testing.T, *reading, *cachedRead) {}, "read_hit"},
	{"another client of the credential", func(_ *testing.T, _ *reading, r *cachedRead) { r.ticket.Random++ }, "read_hit"},
	{"another key", func(_ *testing.T, _ *reading, r *cachedRead) { r.Tag += 1 << 32 }, "read_absent"},
	{"another user", func(_ *testing.T, _ *reading, r *cachedRead) { r.ticket.Credential++ }, "read_absent"},
	{"a removed key", func(_ *testing.T, l *reading, _ *cachedRead) { l.table.Remove(9) }, "read_absent"},
	{"an earlier generation", func(t *testing.T, l *reading, _ *cachedRead) { l.begin(t) }, "read_absent"},
	{"an entry that a writer is about to overwrite", func(_ *testing.T, l *reading, _ *cachedRead) {
		atomic.AddUint64(&l.kernel.reads.header.of[0].End, uint64(len(l.kernel.reads.ring.of)-2)) // the entry has three lines
	}, "read_absent"},
	{"the oldest entry", func(_ *testing.T, l *reading, _ *cachedRead) {
		atomic.AddUint64(&l.kernel.reads.header.of[0].End, uint64(len(l.kernel.reads.ring.of)-3))
	}, "read_hit"},
	{"no generation", func(_ *testing.T, l *reading, _ *cachedRead) { l.slot.EndReads() }, "read_fenced"},
	{"after the deadline", func(_ *testing.T, l *reading, _ *cachedRead) {
		l.slot.ExtendReads(readcache.Times{Until: 1, Lease: forEver, ProofStep: testStep})
	}, "read_late"},
	{"no question to the followers", func(_ *testing.T, _ *reading, r *cachedRead) { r.Asks = false }, "read_no_lease"},
	{"no question within a lease", func(_ *testing.T, l *reading, r *cachedRead) {
		r.Asks = false
		l.slot.ExtendReads(readcache.Times{Until: forEver, Lease: forEver, ProofStep: testStep})
	}, "read_hit"},
	{"an old proof", func(_ *testing.T, _ *reading, r *cachedRead) { r.step-- }, "read_old_proof"},
	{"a narrow path", func(_ *testing.T, _ *reading, r *cachedRead) { r.Limit = 200 }, "read_too_large"},
	{"a sample", func(_ *testing.T, _ *reading, r *cachedRead) { r.Nonce = 0 }, "read_sampled"},
	{"plaintext at a node with logins", func(_ *testing.T, _ *reading, r *cachedRead) { r.ticket = wire.Ticket{} }, "wrong_mac"},
	{"a ticket without its keys", func(_ *testing.T, l *reading, _ *cachedRead) { l.config.NoteMaster[0]++ }, "wrong_mac"},
}

func TestRulesOfReads(t *testing.T) {
	k := loadKernelFor(t, Options{LogSlots: 1})
	for i := range len(readRules) * len(families) * len(hooks) {
		rule, f, h := readRules[i/4], families[i%2], hooks[i/2%2]
		t.Run(rule.name+"/"+f.name+"/"+h.name, func(t *testing.T) {
			l, r := newReading(t, k, f), newRead(f, 9)
			l.add(9, testAnswer)
			rule.change(t, l, &r)
			got := l.read(t, h, &r)
			counts, err := l.slot.Counters()
			if err != nil {
				t.Fatal(err)
			}
			for reason, n := range counts {
				if name := Reason(reason).String(); n > 0 != (name == rule.want) {
					t.Errorf("counted %s %d times, want only %s", name, n, rule.want)
				}
			}
			if hit := rule.want == "read_hit"; bytes.Equal(got, testAnswer) != hit {
				t.Errorf("the answer is %q", got)
			}
		})
	}
}

// An answer is larger than its request, so nobody may direct it at another address.
func TestNoReadIsAnsweredToAnotherAddress(t *testing.T) {
	k := loadKernelFor(t, Options{LogSlots: 1})
	for _, f := range families {
		l, r := newReading(t, k, f), newRead(f, 9)
		l.add(9, testAnswer)
		for _, victim := range []wire.Addr{netip.AddrPortFrom(r.from.Addr().Next(), r.from.Port()), netip.AddrPortFrom(r.from.Addr(), 1)} {
			if l.send(t, hooks[0], victim, r.datagram(&l.config)) != nil {
				t.Errorf("a request with the proof of %v is answered to %v", r.from, victim)
			}
		}
	}
}

// A listener sees no word of the entry, and cannot tell from a replayed request that it is the
// same.
func TestAnswersToAReplayedReadDiffer(t *testing.T) {
	l, r := newReading(t, loadKernelFor(t, Options{LogSlots: 1}), ipv4), newRead(ipv4, 9)
	l.add(9, testAnswer)
	seen := map[string]bool{string(testAnswer[:8]): true, string(testAnswer[8:16]): true}
	for range 10 {
		answer := l.send(t, hooks[0], r.from, r.datagram(&l.config))
		if !bytes.Equal(r.open(&l.config, answer), testAnswer) {
			t.Fatalf("the answer is %x", answer)
		}
		for at := range len(testAnswer) / 8 {
			word := string(answer[wire.HeaderSize+readcache.AnswerHeadBytes+8*at:][:8])
			if seen[word] {
				t.Fatalf("word %d of an answer was seen before", at)
			}
			seen[word] = true
		}
	}
}

// Answers reach an ordinary socket, for which the system verifies the checksums. With XDP, a veth
// has only the spare room of the sender's buffer for a larger packet.
func (w *wired) testReads(t *testing.T, mode AttachMode) {
	largest := readcache.MaxSealed
	if mode == NativeXDP || mode == GenericXDP {
		largest = 80
	}
	c := readConfig(w.family)
	c.Members = w.config.Members
	table, generation, err := w.slots[0].BeginReads(c)
	if err != nil {
		t.Fatal(err)
	}
	w.slots[0].ExtendReads(testTimes)
	r, in := newRead(w.family, 0), make([]byte, 2048)
	r.from = w.addr(1)
	for size := 8; size <= largest; size += 72 {
		sealed := bytes.Repeat([]byte{byte(size)}, size)
		r.Tag++
		table.Add(readcache.Name{Tag: r.Tag, Generation: generation, Credential: uint64(testReader)}, sealed)
		if got := r.open(&c, w.exchange(t, r.datagram(&c), in)); !bytes.Equal(got, sealed) {
			t.Fatalf("an answer of %d bytes arrives as %x", size, got)
		}
	}
}
