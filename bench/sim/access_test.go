package sim

import (
	"strings"
	"testing"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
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
	for want, spoil := range map[string]func(*driver){
		"in clear": func(c *driver) { c.ticket.cipher = nil },
		"a second time": func(c *driver) {
			*c.s.c.access.salts = *secured().c.access.salts
			c.ticket.renew()
		},
	} {
		s := secured()
		c := s.c.access.admin.driver
		for _, body := range []string{"one", "two"} {
			spoil(c)
			out := transport.NewOutbox(datagramBytes)
			if err := c.ticket.put(out, s.c.peers(0)[0], &wire.Frame{Header: wire.Header{Kind: wire.KindRead}, Body: []byte(body)}); err != nil {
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
func TestResultsAreComparedWithThePermissionsOfTheirTime(t *testing.T) {
	a, change := &secured().c.access.admin, wire.Time(2*wire.Second)
	a.add(0, perm.Permissions{Write: []string{"a"}})
	a.confirmed[0] = append(a.confirmed[0], confirmation{table: a.wanted})
	a.set(a.wanted.Get(a.newest[0]), func(r *perm.Record) { r.Permissions = perm.Permissions{Read: []string{"b"}} })
	a.confirmed[0] = append(a.confirmed[0], confirmation{at: change, table: a.wanted})
	a.born["c0-1"], a.born["c0-2"] = change-1, change+1
	reads := func(key, value string) need { return need{shards: []wire.ShardID{0}, key: key, value: check.Of(value)} }
	for name, c := range map[string]struct {
		needs                  []need
		start                  wire.Time
		current, denied, right bool
	}{
		"success during the change":      {needs: []need{reads("a1", "")}, current: true, start: change - 1, right: true},
		"denial during the change":       {needs: []need{reads("b1", "")}, denied: true, start: change - 1, right: true},
		"success after the change":       {needs: []need{reads("a1", "")}, current: true, start: change},
		"denial after the grant":         {needs: []need{reads("b1", "")}, denied: true, start: change},
		"write with a right to read":     {needs: []need{{key: "b1", write: true}}, current: true},
		"old value of a deposed leader":  {needs: []need{reads("a1", "7 c0-1")}, start: change + 1, right: true},
		"old value after the command":    {needs: []need{reads("a1", "7 c0-1")}, start: change.Add(settleWait)},
		"young value in an earlier call": {needs: []need{reads("a1", "c0-2")}},
		// One key can be read before the change, and another one after it.
		"young value of the allowed key":   {needs: []need{reads("a1", "c0-1"), reads("b1", "c0-2")}, right: true},
		"young value of the withdrawn key": {needs: []need{reads("a1", "c0-2"), reads("b1", "c0-1")}},
	} {
		k := call{callRead, c.needs, c.current}
		err := a.explainSuccess(a.newest[0], k, c.start)
		if c.denied {
			err = a.explainDenial(a.newest[0], k, c.start, &client.Error{Kind: client.ErrDenied})
		}
		if (err == nil) != c.right {
			t.Errorf("%s: %v", name, err)
		}
	}
}
