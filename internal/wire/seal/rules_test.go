package seal

import (
	"errors"
	"fmt"
	"math"
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// rules has the check for each mutant. A check returns what is wrong, or "".
var rules = map[string]func() string{
	"salt-is-not-drawn":       noncesRepeat,
	"counter-stands-still":    noncesRepeat,
	"counter-wraps":           saltStays(func(s *Sender) { s.counter = math.MaxUint32 - 1 }),
	"key-never-retires":       saltStays(func(s *Sender) { s.bytes = maxKeyBytes - 1 }),
	"header-is-not-covered":   alteredFrameOpens,
	"one-key-for-all-ports":   opensElsewhere,
	"one-key-for-foundings":   opensElsewhere,
	"login-key-of-any-user":   borrowedKeysWork,
	"note-key-of-any-user":    borrowedKeysWork,
	"zero-keys-count":         zeroKeysCount,
	"no-mixed-masters":        changeOfKeysFails,
	"first-key-wipes-frame":   changeOfKeysFails,
	"lost-key-means-clear":    ticketFallsBack,
	"keys-without-bound":      cachesGrow,
	"clients-displace-nodes":  cachesGrow,
	"repeats-look-different":  digestIsWrong,
	"digest-without-key":      digestIsWrong,
	"any-frame-is-unreadable": unreadableIsWrong,
	"tag-is-not-masked":       tagReturns,
}

func TestRules(t *testing.T) {
	for name, wrong := range rules {
		if how := wrong(); how != "" {
			t.Errorf("%s: %s", name, how)
		}
	}
}

// noncesRepeat sends one frame again and again: from one process, after its key has left the cache,
// and after a restart.
func noncesRepeat() string {
	for _, kind := range []wire.Kind{wire.KindAccept, wire.KindRead, wire.KindReadReply} {
		seen := map[Envelope]bool{}
		for range 2 {
			c, _ := ends(kind)
			for i := range 6 {
				if i == 3 {
					clear(c.senders)
					c.lastSender = nil
				}
				e := envelope(encrypt(c, frame(kind, 5)))
				if seen[e] {
					return fmt.Sprintf("%v has %+v twice", kind, e)
				}
				seen[e] = true
			}
		}
	}
	return ""
}

// saltStays makes a key so old that it may encrypt one more frame.
func saltStays(age func(*Sender)) func() string {
	return func() string {
		from, to, f := newNode(), newNode(), frame(wire.KindEntries, 5)
		first := envelope(encrypt(from, f))
		age(from.lastSender)
		last, next := encrypt(from, f), encrypt(from, f)
		if envelope(last).Salt != first.Salt || envelope(next).Salt == first.Salt {
			return fmt.Sprintf("%+v, %+v, %+v", first, envelope(last), envelope(next))
		}
		for _, raw := range [][]byte{next, last} {
			if _, ok := open(to, raw); !ok {
				return "a frame from the time of the renewal is refused"
			}
		}
		return ""
	}
}

// alteredFrameOpens flips each bit of each form. The process ignores the broadcast flag, and beside
// a tag also the MAC.
func alteredFrameOpens() string {
	for _, kind := range forms {
		from, to := ends(kind)
		raw := encrypt(from, frame(kind, 5))
		for bit := range 8 * len(raw) {
			i, mask := bit/8, byte(1)<<(bit%8)
			ignored := i == offFlags && mask == byte(wire.FlagBroadcast) || i >= offMAC && i < wire.HeaderSize && !signed(kind)
			raw[i] ^= mask
			if _, ok := open(to, raw); ok != ignored {
				return fmt.Sprintf("%v with bit %#x of byte %d flipped: valid is %v", kind, mask, i, ok)
			}
			raw[i] ^= mask
		}
	}
	return ""
}

// opensElsewhere shows frames to other ports and clusters with the same key file.
func opensElsewhere() string {
	all := []*Keys{base, base.Bootstrapped(0), ports}
	for _, kind := range []wire.Kind{wire.KindEntries, wire.KindRead} {
		for i, from := range all {
			for j, to := range all {
				if ok := arrives(NewCipher(from, nil), NewCipher(to, nil), frame(kind, 5)); ok != (i == j) {
					return fmt.Sprintf("%v of port %d at port %d: valid is %v", kind, i, j, ok)
				}
			}
		}
	}
	return ""
}

// borrowedKeysWork lets a user send under the ticket of another credential, with its own keys. The
// two tickets differ only in the credential. Their marks are equal, which takes 65,536 tries.
func borrowedKeysWork() string {
	bob := alice
	for bob.Ticket.Credential++; base.masterOf(bob.Ticket) == nil; {
		bob.Ticket.Credential++
	}
	for _, kind := range []wire.Kind{wire.KindSubmit, wire.KindConnect} {
		f := frame(kind, 5)
		if f.Ticket = bob.Ticket; arrives(newClient(bob), newNode(), f) {
			return fmt.Sprintf("%v under the ticket of another credential is valid", kind)
		}
	}
	if _, ok := open(newClient(alice), encrypt(newNode(), frame(wire.KindAccept, 5))); ok {
		return "a client decrypts a frame for a node"
	}
	return ""
}

// zeroKeysCount uses the keys that anybody can derive from the unset keys of a file.
func zeroKeysCount() string {
	if ForNode(wire.Keys{}, wire.EncryptionOn) != nil || ForNode(wire.Keys{}.Bootstrapped(bootstrap), wire.EncryptionOn) != nil {
		return "a node without keys has secrets"
	}
	for _, m := range []master{newMaster(wire.Key{}, wire.Key{}), newMaster(wire.Key{}, file.Client), newMaster(file.Replica, wire.Key{})} {
		l := issue(&Keys{masters: []master{m}}, 0, m.client, 1)
		f := frame(wire.KindSubmit, 5)
		if f.Ticket = l.Ticket; arrives(newClient(l), NewCipher(ForNode(file, wire.EncryptionOn).Bootstrapped(bootstrap), nil), f) {
			return "a ticket under a zero key is valid"
		}
	}
	return ""
}

// changeOfKeysFails lets nodes in each step of a change of both keys talk to those in all others,
// and to their clients. Exactly what is under accepted keys must arrive.
func changeOfKeysFails() string {
	old, next := wire.AcceptOnlyKeys{Replica: key(1), Client: key(2)}, wire.AcceptOnlyKeys{Replica: key(3), Client: key(4)}
	steps := []wire.Keys{
		{Replica: old.Replica, Client: old.Client}, {Replica: old.Replica, Client: old.Client, AcceptOnly: next},
		{Replica: next.Replica, Client: next.Client, AcceptOnly: old}, {Replica: next.Replica, Client: next.Client},
	}
	takes := func(k wire.Keys, key wire.Key) bool {
		return key == k.Replica || key == k.Client || key == k.AcceptOnly.Replica || key == k.AcceptOnly.Client
	}
	node := func(k wire.Keys) *Cipher {
		return NewCipher(ForNode(k, wire.EncryptionOn).Bootstrapped(bootstrap), nil)
	}
	for i, from := range steps {
		for j, to := range steps {
			if ok := arrives(node(from), node(to), frame(wire.KindEntries, 50)); ok != takes(to, from.Replica) {
				return fmt.Sprintf("a frame of step %d at step %d: valid is %v", i, j, ok)
			}
			for _, shown := range []wire.Key{old.Client, next.Client} {
				l, ok := node(from).keys.Issue(0, shown, 1<<40)
				if ok != takes(from, shown) {
					return fmt.Sprintf("a login in step %d: granted is %v", i, ok)
				}
				request, reply := frame(wire.KindRead, 5), frame(wire.KindReadReply, 5)
				request.Ticket, reply.Ticket = l.Ticket, l.Ticket
				served := ok && arrives(newClient(l), node(to), request) && arrives(node(to), newClient(l), reply)
				if served != (ok && takes(to, from.Replica) && takes(to, shown)) {
					return fmt.Sprintf("a ticket of step %d at step %d: served is %v", i, j, served)
				}
			}
		}
	}
	return ""
}

// ticketFallsBack asks processes that lack the keys of a ticket to send under it.
func ticketFallsBack() string {
	for _, keys := range []*Keys{nil, ForNode(wire.Keys{Replica: key(3), Client: key(4)}, wire.EncryptionOff)} {
		if _, err := NewCipher(keys, nil).Sender(new(frame(wire.KindReadReply, 5))); !errors.Is(err, ErrKey) {
			return fmt.Sprintf("a reply without its key: %v", err)
		}
	}
	return ""
}

// cachesGrow lets a node serve more logins than it keeps keys for. The caches are filled first,
// which is faster than to derive so many keys.
func cachesGrow() string {
	node := newNode()
	arrives(newNode(), node, frame(wire.KindEntries, 5))
	for i := range uint64(keptKeys) {
		ch := channel{ticket: wire.Ticket{Random: i + 1}}
		node.senders[ch], node.ofTickets[keyName{channel: ch}] = nil, nil
	}
	for i := range uint64(20) {
		l := issue(base, 7, file.Client, i<<32)
		request, reply := frame(wire.KindRead, 5), frame(wire.KindReadReply, 5)
		if request.Ticket, reply.Ticket = l.Ticket, l.Ticket; !arrives(newClient(l), node, request) || !arrives(node, newClient(l), reply) {
			return "a node with full caches does not serve"
		}
		damaged := encrypt(newNode(), frame(wire.KindEntries, 5))
		damaged[len(damaged)-1]++
		open(node, damaged)
	}
	if len(node.senders) > keptKeys || len(node.ofTickets) > keptKeys || len(node.ofNodes) != 1 {
		return fmt.Sprintf("%d keys to send, %d of clients, %d of nodes", len(node.senders), len(node.ofTickets), len(node.ofNodes))
	}
	return ""
}

// digestIsWrong compares large frames as the queue of a connection does.
func digestIsWrong() string {
	for _, kind := range []wire.Kind{wire.KindAccept, wire.KindSubmit} {
		c, _ := ends(kind)
		f := frame(kind, wire.HashedAbove)
		first := encrypt(c, f)
		if f.Chosen++; !wire.SameContent(first, encrypt(c, f)) {
			return fmt.Sprintf("a repeated %v is not recognized", kind)
		}
		if other, _ := ends(kind); parse(encrypt(other, f)).MAC == parse(first).MAC {
			return fmt.Sprintf("the digest of a %v depends only on its content", kind)
		}
		if f.Body[len(f.Body)-1]++; wire.SameContent(first, encrypt(c, f)) {
			return fmt.Sprintf("another %v counts as a repetition", kind)
		}
	}
	return ""
}

// unreadableIsWrong checks that only encrypted requests get an answer, so that two processes cannot
// keep each other busy.
func unreadableIsWrong() string {
	for _, kind := range forms {
		from, _ := ends(kind)
		f := frame(kind, 50)
		answer, ok := Unreadable(encrypt(from, f))
		if ok != kind.FromClient() || ok && (answer.Op != wire.Op(alice.Ticket.Random) || answer.Shard != f.Shard || answer.Body != nil) {
			return fmt.Sprintf("%v: %+v, %v", kind, answer, ok)
		}
		if _, ok := Unreadable(must(f.Append(nil))); ok {
			return fmt.Sprintf("%v in clear is answered", kind)
		}
	}
	return ""
}
