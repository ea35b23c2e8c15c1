package engine_test

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"github.com/cespare/xxhash/v2"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/seal"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/engine"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/tapir"
	"github.com/anodekv/anode/txn/topology"
)

const (
	billing wire.CredentialID = 0xb111
	// unopened is a session that no replica knows yet.
	unopened = 1 << 40
)

// newKeys replace bothKeys. changingKeys send under the new ones, and still accept the old ones.
var (
	newKeys      = wire.Keys{Replica: wire.NewKey([wire.KeySize]byte{4}), Client: wire.NewKey([wire.KeySize]byte{5})}
	changingKeys = wire.Keys{Replica: newKeys.Replica, Client: newKeys.Client,
		AcceptOnly: wire.AcceptOnlyKeys{Replica: bothKeys.Replica, Client: bothKeys.Client}}
)

func nodeKeys(file wire.Keys, mode wire.Encryption) *seal.Keys {
	return seal.ForNode(file, mode).Bootstrapped(9)
}

// logIn returns the keys of a client. Those of a client in plaintext are nil.
func logIn(file wire.Keys, id wire.CredentialID) *seal.Keys {
	l, _ := seal.ForNode(file, wire.EncryptionOn).Issue(id, file.Client, 1<<40)
	return seal.ForClient(l).Bootstrapped(9)
}

// proposalBy returns a client's proposal to write a key, in the name of a credential.
func proposalBy(client *seal.Keys, named wire.CredentialID, session wire.Op, seq uint64, key string) wire.Proposal {
	s := txn.Submit{ID: txn.ID{Client: txn.ClientOf(named, 2), Seq: seq}, Session: session, Credential: named,
		Work: txn.Work{Writes: []txn.Write{{Key: []byte(key), Value: []byte("v")}}}}
	keys, command := tapir.KeysOf(client, client.Ticket()), participant.Encode(wire.KindSubmit, txn.SubmitBody.Append(nil, &s))
	p := wire.Proposal{ProposalID: keys.Head(s.ID, command), Command: command}
	p.Cells, _ = keys.Cells(s.ID, &s.Work)
	return p
}

// onWire returns a frame as its sender encodes it.
func (g *shard) onWire(sender *seal.Keys, f wire.Frame) []byte {
	return g.onWireFrom(clientAddr, sender, f)
}

func (g *shard) onWireFrom(from wire.Addr, sender *seal.Keys, f wire.Frame) []byte {
	proofs := wire.NewAddressProofs(proofKey)
	f.Chosen = proofs.For(from, g.instant().Wall)
	s, err := seal.NewCipher(sender, nil).Sender(&f)
	if err != nil {
		g.tb.Fatal(err)
	}
	if s == nil {
		return g.datagram(from, f, g.keys.Client).Data
	}
	return s.Append(nil, &f, g.keys.Replica)
}

// forge damages the ciphertext of a proposal under bothKeys, and gives it a valid MAC.
func forge(client *seal.Keys, raw []byte) []byte {
	raw[len(raw)-1]++
	seal.NoteKey(seal.TicketKey(nodeKeys(bothKeys, wire.EncryptionOn).NoteMaster(), client.Ticket()), 9).Seal(raw)
	return raw
}

// recordingOffload is an offload that has recorded the proposals that a test gives it.
type recordingOffload struct {
	replica.UserSpace
	stored [][]byte
	freed  []wire.Cell
}

func (*recordingOffload) Offers() replica.Offloads { return replica.OffloadAck }
func (*recordingOffload) Arm(paxos.Arm) error      { return nil }
func (*recordingOffload) Claim(wire.Op) bool       { return true }
func (*recordingOffload) Take([]wire.Cell) bool    { return true }
func (o *recordingOffload) Free(cells []wire.Cell) { o.freed = append(o.freed, cells...) }

func (o *recordingOffload) Drain(take func(wire.Frame)) {
	for _, raw := range o.stored {
		f, _, _, _ := wire.Parse(raw)
		take(f)
	}
	o.stored = nil
}

// encryptedShard returns a shard that serves at the newest level, and one of its followers.
func encryptedShard(t *testing.T, file wire.Keys, mode wire.Encryption) (*shard, *member) {
	g := newShard(t, file)
	g.secrets, g.early = nodeKeys(file, mode), true
	for r := range g.members {
		g.members[r] = g.boot(wire.ReplicaID(r), &replica.MemoryDisk{}, replica.UserSpace{})
	}
	g.put(1, "k", "v")
	return g, g.members[(g.indexOf(g.leader())+1)%members]
}

// exchange sends requests of a client to some members at once, and returns the answers by kind.
func (g *shard) exchange(client *seal.Keys, to []*member, requests ...wire.Frame) map[wire.Kind][]wire.Frame {
	g.answers = nil
	for _, m := range to {
		for _, f := range requests {
			m.inbox = append(m.inbox, transport.Datagram{Addr: clientAddr, Data: g.onWire(client, f)})
		}
	}
	g.run(50 * wire.Millisecond)
	answers := map[wire.Kind][]wire.Frame{}
	for _, d := range g.answers {
		transport.EachWith(d.Data, g.keys, seal.NewCipher(client, nil), func(f wire.Frame) { answers[f.Kind] = append(answers[f.Kind], f) })
	}
	return answers
}

func TestWhichProposalsAFollowerRecords(t *testing.T) { holds(t, recordsWrongForm) }

func holds(t *testing.T, check func(*testing.T) string) {
	t.Helper()
	if wrong := check(t); wrong != "" {
		t.Error(wrong)
	}
}

func recordsWrongForm(t *testing.T) string {
	for _, c := range []struct {
		what   string
		mode   wire.Encryption
		client *seal.Keys
		named  wire.CredentialID
		noted  int
	}{
		{"the own master, and a user of whom it knows nothing yet", wire.EncryptionOn, logIn(newKeys, billing), billing, 1},
		{"another master", wire.EncryptionOn, logIn(bothKeys, billing), billing, 0},
		{"in clear", wire.EncryptionOn, nil, 0, 0},
		{"a borrowed credential", wire.EncryptionOn, logIn(newKeys, billing), 0, 0},
		{"in clear", wire.EncryptionOff, nil, 0, 1},
		{"a credential in clear", wire.EncryptionOff, nil, billing, 0},
		{"the own master", wire.EncryptionOff, logIn(newKeys, billing), billing, 0},
	} {
		g, follower := encryptedShard(t, changingKeys, c.mode)
		p := proposalBy(c.client, c.named, unopened, 1, "k")
		answers := g.exchange(c.client, []*member{follower}, g.client(wire.KindPropose, p.Append(nil)))
		if seen := follower.engine.Traffic(); len(answers[wire.KindNoted]) != c.noted || seen.Recorded+seen.NotRecorded != 1 {
			return fmt.Sprintf("encryption %v, %s: %d recorded, %d not", c.mode, c.what, seen.Recorded, seen.NotRecorded)
		}
	}
	return ""
}

// A listener knows the ID of a transaction, and guesses its key and its value.
func TestTheHeadOfAProposalConfirmsNoGuess(t *testing.T) { holds(t, confirmsGuess) }

func confirmsGuess(*testing.T) string {
	own := proposalBy(logIn(bothKeys, billing), billing, 1, 1, "k")
	guess := proposalBy(nil, billing, 1, 1, "k")
	ofOther := proposalBy(logIn(bothKeys, billing+1), billing, 1, 1, "k")
	switch {
	case own.Cells == guess.Cells || own.Hash == xxhash.Sum64(own.Command):
		return "the head needs no key"
	case own.Hash == ofOther.Hash:
		return "another user can compute the hash"
	case own.Cells != ofOther.Cells:
		return "the proposals of two users do not conflict"
	}
	return ""
}

func TestProposalsOfTheOffloadAreDecrypted(t *testing.T) { holds(t, takesStoredWrong) }

func takesStoredWrong(t *testing.T) string {
	g, follower := encryptedShard(t, bothKeys, wire.EncryptionOn)
	kernel, client := &recordingOffload{}, logIn(bothKeys, billing)
	follower.replica.AttachOffload(func(replica.Config) replica.Offload { return kernel })
	follower.replica.SetOffloads(replica.OffloadAck)
	g.step(follower)
	p := proposalBy(client, billing, unopened, 1, "k")
	honest := g.onWire(client, g.client(wire.KindPropose, p.Append(nil)))
	for i, raw := range [][]byte{forge(client, bytes.Clone(honest)), honest} {
		before := bytes.Clone(raw)
		kernel.stored, kernel.freed = [][]byte{raw}, nil
		g.step(follower)
		a, _ := follower.engine.ArmConfig()
		if len(a.Taken) != i*wire.ProposalCells || len(a.Taken)+len(kernel.freed) != wire.ProposalCells || !bytes.Equal(raw, before) {
			return fmt.Sprintf("proposal %d: the cells %d are taken, %d are free, and the kernel has %x", i, a.Taken, kernel.freed, raw)
		}
	}
	return ""
}

// A node with bothKeys was killed. The next process has other keys, or another mode.
func TestStoredFramesAfterACrash(t *testing.T) { holds(t, addsStoredWrong) }

func addsStoredWrong(t *testing.T) string {
	g, client := newShard(t, bothKeys), logIn(bothKeys, billing)
	p, inPlaintext, borrowed := proposalBy(client, billing, unopened, 1, "k"), proposalBy(nil, 0, unopened, 1, "k"), proposalBy(client, 0, unopened, 1, "k")
	propose := func(by *seal.Keys, p wire.Proposal) []byte {
		return g.onWire(by, g.client(wire.KindPropose, p.Append(nil)))
	}
	entry := g.onWire(nodeKeys(bothKeys, wire.EncryptionOn), wire.Frame{Header: wire.Header{Kind: wire.KindAccept, Op: 1}, Body: []byte("entry")})
	for _, c := range []struct {
		what      string
		raw, want []byte
		file      wire.Keys
		err       error
	}{
		{"an entry", entry, []byte("entry"), bothKeys, nil},
		{"an entry under the old keys", entry, []byte("entry"), changingKeys, nil},
		{"an entry under lost keys", entry, nil, newKeys, seal.ErrKey},
		{"a proposal", propose(client, p), p.Command, bothKeys, nil},
		{"a proposal under the old keys", propose(client, p), p.Command, changingKeys, nil},
		{"a proposal under lost keys", propose(client, p), nil, newKeys, seal.ErrKey},
		{"a proposal in clear", propose(nil, inPlaintext), inPlaintext.Command, newKeys, nil},
		{"a forged proposal", forge(client, propose(client, p)), nil, changingKeys, nil},
		{"a borrowed credential", propose(client, borrowed), nil, bothKeys, nil},
	} {
		for _, mode := range []wire.Encryption{wire.EncryptionOff, wire.EncryptionRequired} {
			var r paxos.JournalRecords
			memory := bytes.Clone(c.raw)
			f, _, _, _ := wire.Parse(memory)
			saved := engine.NewSaved(participant.Config{Map: topology.NewMap(1)}, feature.Newest)
			err := saved.AddStored(&r, seal.NewCipher(nodeKeys(c.file, mode), nil), f)
			unchanged := bytes.Equal(memory, c.raw)
			clear(memory)
			var got []byte
			for _, e := range r.Entries {
				got = append(got, e.Body...)
			}
			for _, p := range r.Proposals {
				got = append(got, p.Command...)
			}
			if !errors.Is(err, c.err) || !bytes.Equal(got, c.want) || !unchanged {
				return fmt.Sprintf("%s, encryption %v: %q, %v; the kernel's copy is unchanged: %v", c.what, mode, got, err, unchanged)
			}
		}
	}
	return ""
}

// An early reply names the hash of the head, and promises nothing that the log denies.
func TestFastDecisionsOfAUser(t *testing.T) { holds(t, decidesUserWrong) }

func decidesUserWrong(t *testing.T) string {
	g, _ := encryptedShard(t, bothKeys, wire.EncryptionOn)
	admin, client, leader := logIn(bothKeys, 0), logIn(bothKeys, billing), []*member{g.leader()}
	grant := func(version uint64, prefix string) wire.Frame {
		r := perm.Record{ID: billing, Name: "billing", Version: version, Permissions: perm.Permissions{Write: []string{prefix}}}
		return g.client(wire.KindSetUser, perm.SetUserBody.Append(nil, &perm.SetUser{Nonce: version, Records: []perm.Encoded{r.Encoded()}}))
	}
	g.exchange(admin, leader, grant(1, "bill/"))
	open := txn.OpenSession{Client: txn.ClientOf(billing, 2), First: 1, Credential: billing, Salt: 2}
	opened := g.exchange(client, leader, g.client(wire.KindOpenSession, txn.OpenSessionBody.Append(nil, &open)))[wire.KindSessionReply]
	var s txn.SessionReply
	if len(opened) != 1 || txn.SessionReplyBody.Decode(opened[0].Body, &s) != nil {
		t.Fatalf("no session: %v", opened)
	}
	for i, c := range []struct {
		key, granted string // granted replaces the prefix, in the entry before
		early        int
	}{{"bill/1", "", 1}, {"tax/1", "", 0}, {"bill/2", "tax/", 0}, {"tax/2", "", 1}} {
		if c.granted != "" {
			leader[0].inbox = append(leader[0].inbox, transport.Datagram{Addr: addrOf(50), Data: g.onWireFrom(addrOf(50), admin, grant(2, c.granted))})
		}
		p := proposalBy(client, billing, s.Session, uint64(1+i), c.key)
		answers := g.exchange(client, g.members[:], g.client(wire.KindPropose, p.Append(nil)))
		var final txn.TxnReply
		if r := answers[wire.KindTxnReply]; len(r) != 1 || txn.TxnReplyBody.Decode(r[0].Body, &final) != nil {
			return fmt.Sprintf("%s: the log says %v", c.key, r)
		}
		if len(answers[wire.KindEarly]) != c.early || (final.Status == txn.StatusCommitted) != (c.early == 1) {
			return fmt.Sprintf("%s: %d early replies, and the log says %+v", c.key, len(answers[wire.KindEarly]), final)
		}
		for _, f := range answers[wire.KindEarly] {
			var e txn.EarlyReply
			if err := txn.EarlyReplyBody.Decode(f.Body, &e); err != nil || e.Hash != p.Hash || len(answers[wire.KindNoted]) != members-1 {
				return fmt.Sprintf("%s: %+v for the hash %#x, %d followers, %v", c.key, e, p.Hash, len(answers[wire.KindNoted]), err)
			}
		}
	}
	return ""
}
