package login

import (
	"bytes"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/env"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/transport/times"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/seal"
)

var (
	secret, otherSecret = [wire.KeySize]byte{1}, [wire.KeySize]byte{2}
	nodeKeys            = wire.Keys{Replica: wire.NewKey([wire.KeySize]byte{3}), Client: wire.NewKey([wire.KeySize]byte{4})}
	port, otherPort     = netip.MustParseAddrPort("10.0.0.1:7000"), netip.MustParseAddrPort("10.0.0.2:7000")
	began               = time.Unix(1e9, 0)
)

func recordOf(secret [wire.KeySize]byte) *perm.Record {
	c := NewCredential(secret)
	return new(c.Record("billing", perm.All))
}

func grantFor(id wire.CredentialID) *Grant {
	l, _ := seal.ForNode(nodeKeys, wire.EncryptionOn).Issue(id, nodeKeys.Client, 1<<40)
	return &Grant{Login: l, User: "billing", Mode: wire.EncryptionOn, Bootstrap: 7}
}

// answer is a node that has one record. It returns nil for silence.
func answer(request []byte, record *perm.Record, g *Grant) []byte {
	f, _, _, _ := wire.Parse(request)
	r, ok := ParseRequest(&f)
	if !ok || r.ID != record.ID || !r.Verify(record) {
		return nil
	}
	reply, _ := r.Answer(g)
	return reply
}

// sent records what a client sends.
type sent []transport.Datagram

func (s *sent) Send(batch []transport.Datagram) error { *s = append(*s, batch...); return nil }

// logIn prompts a client, and passes what it sends to a node that has one record.
func logIn(c *Client, now time.Time, record *perm.Record, g *Grant) (a Answer) {
	var out sent
	c.Prompt(&out, now, port, 1)
	for _, d := range out {
		if reply := answer(d.Data, record, g); reply != nil {
			a = c.Read(&out, now, reply)
		}
	}
	if a.Grant != nil && !a.Grant.Revoked {
		c.Use(a.Grant)
	}
	return a
}

func newClient() *Client { return NewClient(env.System{}, wire.Keys{Client: wire.NewKey(secret)}) }

// Stored records would no longer fit their credentials if the expansion changed.
func TestACredentialNeverChanges(t *testing.T) {
	c := NewCredential(secret)
	if got := fmt.Sprintf("%v %x %x", c.ID, c.PublicKey[:8], c.PSK[:8]); got != "483c6fbe8deb65b0 62bd4414a1bd158c 36d41a328427f8da" {
		t.Error(got)
	}
	own, other := recordOf(secret), recordOf(otherSecret)
	if other.ID = own.ID; !c.Matches(own) || c.Matches(other) || IDOf(secret) != c.ID {
		t.Error("a credential must match its own record, and no other")
	}
}

func TestALoginBringsTheGrant(t *testing.T) {
	record := recordOf(secret)
	for _, g := range []*Grant{grantFor(record.ID), {Revoked: true, User: "billing", Bootstrap: 7}} {
		if a := logIn(newClient(), began, record, g); a.Grant == nil || *a.Grant != *g || a.Port != port {
			t.Errorf("got %+v, want %+v", a.Grant, g)
		}
	}
	g := grantFor(record.ID)
	g.User = strings.Repeat("u", 1000)
	h := newHandshake(env.System{}, new(NewCredential(secret)), 1)
	reply := answer(h.request, record, g)
	if len(reply) == 0 || len(reply) > len(h.request) || bytes.Contains(reply, g.Login.Append(nil)[16:24]) {
		t.Errorf("a request of %d bytes brings %d, or shows the key", len(h.request), len(reply))
	}
}

func TestAStolenRecordAllowsNoLogin(t *testing.T) {
	record, thief := recordOf(secret), NewCredential(otherSecret)
	thief.ID, thief.PublicKey, thief.PSK = record.ID, record.PublicKey, record.PSK
	h := newHandshake(env.System{}, &thief, 1)
	reply := answer(h.request, record, grantFor(record.ID))
	if _, ok := h.read(reply[wire.HeaderSize:]); ok {
		t.Error("the thief can read the reply")
	}
	thief.PSK[0]++
	if answer(newHandshake(env.System{}, &thief, 1).request, record, grantFor(record.ID)) != nil {
		t.Error("a wrong pre-shared key gets an answer")
	}
}

// rules has a test for each mutant. It returns what is wrong.
var rules = map[string]func() string{
	"login-works-elsewhere": func() string {
		record := recordOf(secret)
		f, _, _, _ := wire.Parse(newHandshake(env.System{}, new(NewCredential(secret)), 1).request)
		if f.Chosen = 2; answer(encode(f.Header, f.Body), record, grantFor(record.ID)) != nil {
			return "a recorded request is answered with the proof of another address"
		}
		return ""
	},
	"forged-reply-ends-login": func() string {
		record, h := recordOf(secret), newHandshake(env.System{}, new(NewCredential(secret)), 1)
		reply := answer(h.request, record, grantFor(record.ID))[wire.HeaderSize:]
		if _, ok := h.read(make([]byte, len(reply))); ok { // its key is of low order
			return "zeros are a reply"
		}
		if _, ok := h.read(reply); !ok {
			return "the true reply fails after a forged one"
		}
		return ""
	},
	"logins-without-pause": func() string {
		c, record, logins := newClient(), recordOf(secret), 0
		for at := time.Duration(0); at < 2500*time.Millisecond; at += 100 * time.Millisecond {
			if logIn(c, began.Add(at), record, grantFor(record.ID)).Grant != nil {
				logins++
			}
		}
		if logins != 3 {
			return fmt.Sprintf("%d logins in 2.5 s of prompts", logins)
		}
		return ""
	},
	"second-key-is-not-tried": func() string {
		c := NewClient(env.System{}, wire.Keys{Client: wire.NewKey(secret), AcceptOnly: wire.AcceptOnlyKeys{Client: wire.NewKey(otherSecret)}})
		if logIn(c, began, recordOf(otherSecret), grantFor(0)).Grant != nil {
			return "the second key is tried at once"
		}
		if logIn(c, began.Add(times.LoginRepeat), recordOf(otherSecret), grantFor(0)).Grant == nil {
			return "no login at a node that has only the second key"
		}
		return ""
	},
	"forged-prompt-encrypts": func() string {
		c, off := newClient(), grantFor(0)
		if off.Mode = wire.EncryptionOff; logIn(c, began, recordOf(secret), off).Grant != nil {
			return "a client in clear takes a login from a node that is off"
		}
		logIn(c, began.Add(time.Minute), recordOf(secret), grantFor(0))
		if logIn(c, began.Add(time.Hour), recordOf(secret), off).Grant == nil {
			return "a client cannot log in again at a node that is off"
		}
		return ""
	},
	"login-changes-the-user": func() string {
		c, record := newClient(), recordOf(secret)
		logIn(c, began, record, grantFor(record.ID))
		if logIn(c, began.Add(time.Minute), record, grantFor(0)).Grant != nil {
			return "a client takes the ticket of another credential"
		}
		return ""
	},
	"flood-starves-logins": func() string {
		var q Queue
		for i := range 10 * maxWaiting {
			q.Push(&Waiting{Request: Request{ID: wire.CredentialID(1 + i%5)}, From: netip.AddrPortFrom(port.Addr(), uint16(i))})
		}
		q.Push(&Waiting{Request: Request{ID: 9}, From: port})
		q.Push(&Waiting{Request: Request{ID: 9}, From: port})
		n, place := 0, 0
		for w := q.Pop(); w != nil; w = q.Pop() {
			if n++; w.ID == 9 {
				place = n
			}
		}
		if n != maxWaiting+1 || place != 6 {
			return fmt.Sprintf("%d requests have waited, and that of another user had place %d", n, place)
		}
		return ""
	},
}

func TestRules(t *testing.T) {
	for name, wrong := range rules {
		if why := wrong(); why != "" {
			t.Errorf("%s: %s", name, why)
		}
	}
}

// Of several nodes that prompt, one gets a login. The others do when they prompt again.
func TestASilentNodeDoesNotHoldUpTheLogin(t *testing.T) {
	c := newClient()
	var out sent
	for _, at := range []time.Duration{0, time.Millisecond, times.LoginRepeat} {
		c.Prompt(&out, began.Add(at), port, 1)
		if at != time.Millisecond {
			c.Prompt(&out, began.Add(at), otherPort, 1)
		}
	}
	if len(out) != 3 || out[0].Addr != port || out[1].Addr != port || out[2].Addr != otherPort {
		t.Errorf("sent %d requests: %v", len(out), out)
	}
	if silent, ok := c.Unanswered(began.Add(times.LoginRepeat)); !ok || silent != port {
		t.Errorf("unanswered: %v, %t", silent, ok)
	}
}

func TestOnlyItsNonceGivesALoginAnotherProof(t *testing.T) {
	c := newClient()
	var out sent
	c.Prompt(&out, began, port, 1)
	f, _, _, _ := wire.Parse(out[0].Data)
	c.Read(&out, began, encode(wire.Header{Kind: wire.KindUnreadable, View: f.View + 1, Chosen: 2}, nil))
	c.Read(&out, began, encode(wire.Header{Kind: wire.KindUnreadable, View: f.View, Chosen: 3}, nil))
	if f, _, _, _ = wire.Parse(out[len(out)-1].Data); len(out) != 2 || f.Chosen != 3 {
		t.Errorf("%d requests, the last with proof %d", len(out), f.Chosen)
	}
}

// FuzzLogin changes a true request and a true reply. Neither end takes the result.
func FuzzLogin(f *testing.F) {
	for _, size := range []uint16{0, 31, 48, requestBytes} {
		f.Add([]byte{1}, size, size)
		f.Add([]byte{0xff, 0, 0x80}, size, uint16(1000))
	}
	credential, record := NewCredential(secret), recordOf(secret)
	f.Fuzz(func(t *testing.T, mask []byte, at, size uint16) {
		change := func(frame []byte) (changed []byte, differs bool) {
			f, _, _, _ := wire.Parse(frame)
			body := bytes.Clone(f.Body[:min(len(f.Body), int(size))])
			for i := 0; i < len(mask) && len(body) > 0; i++ {
				body[(int(at)+i)%len(body)] ^= mask[i]
			}
			return encode(f.Header, body), !bytes.Equal(body, f.Body)
		}
		h, g := newHandshake(env.System{}, &credential, 1), grantFor(record.ID)
		if request, differs := change(h.request); (answer(request, record, g) == nil) != differs {
			t.Fatalf("the node is wrong about %x", request)
		}
		reply, differs := change(answer(h.request, record, g))
		if _, ok := h.read(reply[wire.HeaderSize:]); ok == differs {
			t.Fatalf("the client is wrong about %x", reply)
		}
		parseGrant(mask)
		newClient().Read(new(sent), began, mask)
	})
}
