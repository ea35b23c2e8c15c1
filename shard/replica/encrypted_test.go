package replica_test

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/seal"
	"github.com/anodekv/anode/shard/replica"
)

var (
	fileKeys = wire.Keys{Replica: wire.NewKey([16]byte{1}), Client: wire.NewKey([16]byte{2})}
	secrets  = seal.ForNode(fileKeys, wire.EncryptionRequired).Bootstrapped(9)
	proofKey = wire.NewKey([16]byte{3})
)

// encryptionRules has the check for each mutant. A check returns what is wrong, or "".
var encryptionRules = map[string]func(*testing.T) string{
	"required-serves-clear":   answersWrong,
	"reply-loses-ticket":      answersWrong,
	"challenge-in-clear":      answersWrong,
	"unreadable-is-silent":    answersWrong,
	"path-without-overhead":   batchesTooLarge,
	"accept-without-overhead": broadcastTooLarge,
}

func TestRulesOfEncryption(t *testing.T) {
	for name, wrong := range encryptionRules {
		if how := wrong(t); how != "" {
			t.Errorf("%s: %s", name, how)
		}
	}
}

// echo is an engine that answers each request with its body.
type echo struct {
	listener
	replies   []replica.Reply
	pathBytes int
}

func (e *echo) Step(_ replica.Instant, from wire.Addr, _ string, f wire.Frame) {
	e.replies = append(e.replies, replica.Reply{To: from, Kind: wire.KindReadReply, Body: bytes.Clone(f.Body), Ticket: f.Ticket})
}

func (e *echo) RefusePlaintext(from wire.Addr, _ wire.Frame) {
	e.replies = append(e.replies, replica.Reply{To: from, Kind: wire.KindRefusal})
}

func (e *echo) SetPathBytes(bytes int) { e.pathBytes = bytes }

func (e *echo) Ready(replica.Instant) (r replica.Ready) {
	r.Replies, e.replies = e.replies, nil
	return r
}

func encryptedConfig() replica.Config {
	return replica.Config{Cluster: 7, Peers: []wire.Addr{at(0, 0), at(0, 1), at(0, 2)}, Keys: fileKeys, Secrets: secrets,
		ProofKey: proofKey, DatagramBytes: 1400}
}

// loginAt returns the cipher of a user who has logged in at a node with a key file.
func loginAt(file wire.Keys) *seal.Cipher {
	l, _ := seal.ForNode(file, wire.EncryptionOn).Issue(7, file.Client, 1<<40)
	return seal.NewCipher(seal.ForClient(l).Bootstrapped(9), nil)
}

// answersWrong sends a read in each form, and looks at the answer as its client does.
func answersWrong(t *testing.T) string {
	from, proofs := at(9, 9), wire.NewAddressProofs(proofKey)
	proof, outdated := proofs.For(from, 0), loginAt(wire.Keys{Replica: proofKey, Client: fileKeys.Client})
	for _, c := range []struct {
		name       string
		loginsOnly bool
		cipher     *seal.Cipher
		proof      wire.Op
		want       string
	}{
		{"in clear with on", false, nil, proof, "ReadReply secret, served 1, refused 0, unreadable 0"},
		{"in clear with required", true, nil, proof, "Refusal , served 0, refused 1, unreadable 0"},
		{"in clear and unproved", true, nil, 0, "Challenge , served 0, refused 0, unreadable 0"},
		{"after a login", true, loginAt(fileKeys), proof, "ReadReply secret, served 0, refused 0, unreadable 0"},
		{"after a login, unproved", true, loginAt(fileKeys), 0, "Challenge , served 0, refused 0, unreadable 0"},
		{"under earlier keys", true, outdated, proof, "Unreadable , served 0, refused 0, unreadable 1"},
	} {
		cfg, out, request, answer := encryptedConfig(), transport.NewOutbox(0), &post{}, &post{}
		cfg.LoginsOnly = c.loginsOnly
		r := replica.New(cfg, &echo{}, &replica.MemoryDisk{}, replica.UserSpace{})
		out.SetCipher(c.cipher)
		f := wire.Frame{Header: wire.Header{Kind: wire.KindRead, Cluster: 7, Chosen: c.proof}, Body: []byte("secret")}
		if err := errors.Join(out.Put(from, &f, fileKeys.Client), out.Flush(request), r.Step(replica.Instant{}, request.sent, answer)); err != nil {
			t.Fatal(err)
		}
		if len(answer.sent) != 1 || len(answer.sent[0].Data) > len(request.sent[0].Data) {
			return fmt.Sprintf("%s: the answers are %v", c.name, answer.sent)
		}
		got, _, _, _ := wire.Parse(answer.sent[0].Data)
		if got.Kind != wire.KindUnreadable {
			if _, bad := transport.EachWith(answer.sent[0].Data, fileKeys, c.cipher, func(f wire.Frame) { got = f }); bad != transport.RejectNone {
				return fmt.Sprintf("%s: the client rejects the %v", c.name, got.Kind)
			}
		}
		n := r.Counters()
		if s := fmt.Sprintf("%v %s, served %d, refused %d, unreadable %d", got.Kind, got.Body, n.ClearServed, n.ClearRefused, n.Unreadable); s != c.want {
			return c.name + ": " + s
		}
	}
	return ""
}

// narrow is a sender whose paths carry so many bytes.
type narrow struct {
	post
	bytes int
}

func (n *narrow) PathTo(wire.Addr, int) transport.Path { return transport.Path{Bytes: n.bytes} }

// batchesTooLarge checks that an entry still fits a narrow path when it is encrypted.
func batchesTooLarge(t *testing.T) string {
	for _, path := range []int{1200, 4000} {
		cfg, e := encryptedConfig(), &echo{}
		cfg.DatagramBytes = 9000
		if err := replica.New(cfg, e, &replica.MemoryDisk{}, replica.UserSpace{}).Step(replica.Instant{}, nil, &narrow{bytes: path}); err != nil {
			t.Fatal(err)
		}
		if e.pathBytes != path-seal.NodeOverhead {
			return fmt.Sprintf("frames of %d bytes for a path of %d", e.pathBytes, path)
		}
	}
	return ""
}

// broadcastTooLarge sends the largest entry that is a datagram when it is encrypted, and the next
// one. The kernel copies only datagrams.
func broadcastTooLarge(t *testing.T) string {
	cfg, s := encryptedConfig(), &sender{}
	cfg.Offloads = replica.AllOffloads
	r := replica.New(cfg, s, &replica.MemoryDisk{}, loopback{kernel{follower: &s.follower}})
	largest := transport.StreamedAbove(cfg.DatagramBytes)
	for size, want := range map[int]int{largest: 1, largest + 1: 2} {
		out := &post{}
		s.entry = bytes.Repeat([]byte{'v'}, size-wire.HeaderSize-seal.NodeOverhead)
		if err := r.Step(replica.Instant{}, nil, out); err != nil {
			t.Fatal(err)
		}
		if len(out.sent) != want || len(out.sent[0].Data) != size || bytes.Contains(out.sent[0].Data, []byte("vvvvvvvvvv")) {
			return fmt.Sprintf("a frame of %d bytes is sent %d times, want %d times and encrypted", size, len(out.sent), want)
		}
	}
	return ""
}
