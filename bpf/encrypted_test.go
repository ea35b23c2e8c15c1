//go:build linux

package bpf

import (
	"bytes"
	"testing"

	"github.com/anodekv/anode/bpf/hostile"
	"github.com/anodekv/anode/bpf/model"
	"github.com/anodekv/anode/internal/wire"
	sealing "github.com/anodekv/anode/internal/wire/seal"
)

const (
	testBootstrap = 0xf0
	// ticketAt is the offset of the ticket in an encrypted proposal.
	ticketAt = wire.HeaderSize + 40
)

var testKeyFile = wire.Keys{Replica: wire.NewKey(testKey), Client: wire.NewKey(testClientKey)}

// encryptedFollower returns an armed slot of a node with encryption, and the node's keys.
func encryptedFollower(t *testing.T, change func(*Config)) (*Kernel, *Slot, Config, *sealing.Keys) {
	k := loadKernelFor(t, Options{LogSlots: 64})
	s, c := open(t, k, Key{replicaAddr(1), testShard}), testConfig(3, 1)
	keys := sealing.ForNode(testKeyFile, wire.EncryptionRequired).Bootstrapped(testBootstrap)
	c.Proposals, c.ClientKey = true, testClientKey
	c.Decrypts, c.NoteMaster, c.Bootstrap = true, keys.NoteMaster().Bytes(), testBootstrap
	change(&c)
	if err := s.Arm(c, 0); err != nil {
		t.Fatal(err)
	}
	return k, s, c, keys
}

func encrypt(t *testing.T, keys *sealing.Keys, f wire.Frame) []byte {
	s, err := sealing.NewCipher(keys, nil).Sender(&f)
	if err != nil {
		t.Fatal(err)
	}
	return s.Append(nil, &f, wire.NewKey(testKey))
}

// loggedIn returns the keys of a client that has logged in at a node with a key file.
func loggedIn(file wire.Keys, bootstrap uint64) *sealing.Keys {
	l, _ := sealing.ForNode(file, wire.EncryptionOn).Issue(0xbeef, file.Client, 1<<40)
	return sealing.ForClient(l).Bootstrapped(bootstrap)
}

// drainedFrames returns what a slot has stored, decrypted.
func drainedFrames(t *testing.T, s *Slot, keys *sealing.Keys) (all []wire.Frame) {
	s.Drain(func(stored wire.Frame) {
		f, err := sealing.NewCipher(keys, nil).OpenStored(stored, new([]byte))
		if err != nil || stored.Flags&wire.FlagEncrypted == 0 {
			t.Errorf("a %v with the flags %#x: %v", stored.Kind, stored.Flags, err)
		}
		all = append(all, f)
	})
	return all
}

func TestEncryptedEntries(t *testing.T) {
	entries := []struct {
		size  int
		flags wire.Flags
		want  model.Verdict
	}{
		{100, 0, model.Answer},
		{100, wire.FlagSilent, model.Consume},
		{3000, 0, model.Answer}, // with overflow records
	}
	for _, h := range hooks {
		k, s, c, keys := encryptedFollower(t, func(*Config) {})
		for i, e := range entries {
			f, _, _, _ := wire.Parse(accept(c, testShard, wire.Op(i+1), bytes.Repeat([]byte{'v'}, e.size)))
			f.Flags = e.flags
			v, out := h.run(t, k, toFollower(encrypt(t, keys, f)))
			if v != e.want || v == model.Answer && !bytes.Equal(out[42:], accepted(c, testShard, 1, f.Op)) {
				t.Fatalf("%s, %+v: verdict %d, %x", h.name, e, v, out)
			}
			if got := drainedFrames(t, s, keys); len(got) != 1 || !bytes.Equal(got[0].Body, f.Body) {
				t.Errorf("%s, %+v: stored %v", h.name, e, got)
			}
		}
	}
}

// A node without keys could not read what its kernel has acknowledged.
func TestEncryptedEntriesNeedAReader(t *testing.T) {
	k, _, c, keys := encryptedFollower(t, func(c *Config) { c.Decrypts = false })
	f, _, _, _ := wire.Parse(accept(c, testShard, 1, []byte("v")))
	if v, _ := hooks[0].run(t, k, toFollower(encrypt(t, keys, f))); v != model.Pass {
		t.Errorf("verdict %d", v)
	}
}

func TestEncryptedProposals(t *testing.T) {
	client, f := loggedIn(testKeyFile, testBootstrap), hostile.Propose(1)
	otherMaster := wire.Keys{Replica: testKeyFile.Replica, Client: wire.NewKey([wire.KeySize]byte{7})}
	// A user has the note key of its own ticket only, and names another credential or login.
	borrowed := func(at int) []byte {
		b := encrypt(t, client, f)
		b[ticketAt+at]++
		noteKeyOf(client.Ticket()).Seal(b)
		return b
	}
	refused := map[string][]byte{
		"in clear":           seal(Config{Key: testClientKey}, f),
		"another master":     encrypt(t, loggedIn(otherMaster, testBootstrap), f),
		"another founding":   encrypt(t, loggedIn(testKeyFile, testBootstrap+1), f),
		"another credential": borrowed(0),
		"another login":      borrowed(15),
	}
	for _, h := range hooks {
		k, s, c, keys := encryptedFollower(t, func(*Config) {})
		for what, frame := range refused {
			if v, _ := h.run(t, k, packet(clientAddr, replicaAddr(1), frame)); v != model.Pass {
				t.Fatalf("%s, %s: verdict %d", h.name, what, v)
			}
		}
		v, out := h.run(t, k, packet(clientAddr, replicaAddr(1), encrypt(t, client, f)))
		reply, raw, _, err := wire.Parse(out[42:])
		if v != model.Answer || err != nil || !sealing.NewCipher(client, nil).Open(&reply, raw) {
			t.Fatalf("%s: verdict %d, %v, %x", h.name, v, err, out)
		}
		p, _ := wire.ParseProposal(f.Body)
		if n, _ := wire.ParseNoted(reply.Body); n != (wire.Noted{ProposalID: p.ProposalID, View: c.View, Incarnation: c.Members[1].Incarnation}) {
			t.Errorf("%s: %+v", h.name, n)
		}
		if got := drainedFrames(t, s, keys); len(got) != 1 || !bytes.Equal(got[0].Body, f.Body) || got[0].Ticket != client.Ticket() {
			t.Errorf("%s: stored %v", h.name, got)
		}
	}
}

func noteKeyOf(t wire.Ticket) wire.Key {
	return sealing.NoteKey(sealing.TicketKey(sealing.ForNode(testKeyFile, wire.EncryptionOn).NoteMaster(), t), testBootstrap)
}

// With encryption off the note master is zero. Anybody can derive keys from that.
func TestNoEncryptedProposalsWithoutANoteMaster(t *testing.T) {
	k, _, _, _ := encryptedFollower(t, func(c *Config) { c.NoteMaster = [wire.KeySize]byte{} })
	client := loggedIn(testKeyFile, testBootstrap)
	b := encrypt(t, client, hostile.Propose(1))
	sealing.NoteKey(sealing.TicketKey(wire.Key{}, client.Ticket()), testBootstrap).Seal(b)
	if v, _ := hooks[0].run(t, k, packet(clientAddr, replicaAddr(1), b)); v != model.Pass {
		t.Errorf("verdict %d", v)
	}
}
