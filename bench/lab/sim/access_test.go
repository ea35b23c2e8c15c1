package sim

import (
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/access/rights"
	"github.com/anodekv/anode/paxos/transport"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc/coordinator"
)

func TestAccess(t *testing.T) {
	for _, mode := range []Mode{{Access: true}, {Access: true, Power: true}} {
		one, err := mode.Run(2, Cut{})
		if err != nil {
			t.Errorf("%+v: %v", mode, err)
		}
		if one.Situations[encryptedFrame] == 0 || one.Situations[userNarrowed] == 0 {
			t.Errorf("%+v: nothing is encrypted, or no rights change: %v", mode, one.Situations)
		}
		if two, _ := mode.Run(2, Cut{}); one.Trace != two.Trace {
			t.Errorf("%+v: the same seed gave two runs", mode)
		}
	}
}

// secured returns a run with encryption required, in which nothing has happened yet.
func secured() *simulation {
	s := newPlanned(1, false, Cut{}, func(p *Plan) { p.Access = true })
	s.startAccess()
	return s
}

func TestTheTapFindsClearBodiesAndRepeatedNonces(t *testing.T) {
	for want, spoil := range map[string]func(*client){
		"in clear": func(c *client) { c.login.cipher = nil },
		"a second time": func(c *client) {
			*c.s.c.access.salts = *secured().c.access.salts
			c.login.renew()
		},
	} {
		s := secured()
		c := s.clients[0]
		for _, body := range []string{"one", "two"} {
			spoil(c)
			out := transport.NewOutbox(datagramBytes)
			if err := c.login.put(out, s.c.peers(0)[0], &wire.Frame{Header: wire.Header{Kind: wire.KindRead}, Body: []byte(body)}); err != nil {
				t.Fatal(err)
			}
			if err := out.Flush(sender{s.c.net, c.port}); err != nil {
				t.Fatal(err)
			}
		}
		if err := s.w.failed; err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", want, err)
		}
	}
}

// A user may write "a" until a shard confirms a change at 2 s, and from then on read "b".
func TestResultsAreComparedWithTheRightsOfTheirTime(t *testing.T) {
	a, change := &secured().c.access.admin, wire.Time(2*wire.Second)
	a.add(0, rights.Rights{Write: []string{"a"}})
	a.confirmed[0] = append(a.confirmed[0], confirmation{table: a.wanted})
	a.set(a.wanted.Get(a.newest[0]), func(r *rights.Record) { r.Rights = rights.Rights{Read: []string{"b"}} })
	a.confirmed[0] = append(a.confirmed[0], confirmation{at: change, table: a.wanted})
	a.born["c0-1"], a.born["c0-2"] = change-1, change+1
	denied := coordinator.Completion{Result: coordinator.ResultRejected, Cause: coordinator.Cause{Reason: txn.ReasonDenied}}
	value := func(v string) coordinator.Completion {
		return coordinator.Completion{Result: coordinator.ResultValues, Values: []txn.Value{{Value: []byte(v)}}}
	}
	for name, c := range map[string]struct {
		need
		current bool
		start   wire.Time
		done    coordinator.Completion
		right   bool
	}{
		"success during the change":      {need{key: "a1"}, true, change - 1, value(""), true},
		"denial during the change":       {need{key: "b1"}, true, change - 1, denied, true},
		"success after the change":       {need{key: "a1"}, true, change, value(""), false},
		"denial after the grant":         {need{key: "b1"}, true, change, denied, false},
		"write with a right to read":     {need{key: "b1", write: true}, true, 0, value(""), false},
		"old value of a deposed leader":  {need{key: "a1"}, false, change + 1, value("7 c0-1"), true},
		"old value after the command":    {need{key: "a1"}, false, change.Add(settleWait), value("7 c0-1"), false},
		"young value in an earlier call": {need{key: "a1"}, false, 0, value("c0-2.c0-2."), false},
	} {
		if err := a.explain(a.newest[0], call{callRead, []need{c.need}, c.current}, c.start, &c.done); (err == nil) != c.right {
			t.Errorf("%s: %v", name, err)
		}
	}
	// One key can be read before the change, and another one after it.
	both, done := call{kind: callRead, needs: []need{{key: "a1"}, {key: "b1"}}}, value("c0-1")
	done.Values = append(done.Values, value("c0-2").Values...)
	if err := a.explain(a.newest[0], both, 0, &done); err != nil {
		t.Errorf("a young value of the key that is allowed: %v", err)
	}
	done.Values[0], done.Values[1] = done.Values[1], done.Values[0]
	if a.explain(a.newest[0], both, 0, &done) == nil {
		t.Error("a young value of the key that is withdrawn is accepted")
	}
}
