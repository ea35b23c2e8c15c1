package engine_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/replica"
)

func TestDamagedSnapshotsAreReported(t *testing.T) {
	if wrong := unreportedDamage(t); wrong != "" {
		t.Error(wrong)
	}
}

// unreportedDamage damages a snapshot on its way, and then one at its source.
func unreportedDamage(t *testing.T) string {
	limits := paxos.DefaultLimits()
	limits.KeepBytes = 1 << 10
	g := newShardWithin(t, bothKeys, limits)
	w := newWriter(g)
	for range 10 {
		w.write(10, 1, 100)
	}
	g.settled()
	events := ""
	restart := func() {
		g.members[2] = g.boot(2, g.members[2].disk, replica.UserSpace{})
		for i, m := range g.members {
			m.engine.OnDamage(func(error) { events += fmt.Sprint(i, " is damaged; ") },
				func(_ string, err error) { events += fmt.Sprint(i, " rejects: ", err != nil, "; ") })
		}
		g.run(wire.Second)
	}
	g.tap = func(to *member, d transport.Datagram) {
		transport.EachWith(d.Data, g.keys, nil, func(f wire.Frame) {
			if i := bytes.Index(f.Body, []byte("value")); f.Kind == wire.KindSnapshot && i >= 0 {
				f.Body[i] ^= 1
				to.inbox[len(to.inbox)-1], g.tap = g.datagram(d.Addr, f, g.keys.Replica), nil
			}
		})
	}
	restart()
	g.run(3 * wire.Second)
	v, _ := g.leader().engine.Participant().Store().Latest([]byte("key-000007"))
	v.Value[0] ^= 1
	if restart(); events != "2 rejects: true; 2 rejects: false; 0 is damaged; " {
		return "the events are: " + events
	}
	return ""
}
