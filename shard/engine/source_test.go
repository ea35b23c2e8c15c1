package engine_test

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn"
)

// copyStories are named after the mutants that they catch.
var copyStories = map[string]func(*testing.T){
	"burst-in-one-step": func(t *testing.T) {
		longest := longestBurst(t, func(*shard, *writer) {})
		see(longest <= 64<<10, fmt.Sprint("an iteration makes a short burst: ", longest))
	},
	"source-reads-nothing-ahead":  farReceiver,
	"source-sleeps-between-steps": farReceiver,
	"writers-outrun-steps": func(t *testing.T) {
		longest := longestBurst(t, func(g *shard, w *writer) {
			g.step(g.leader(), w.transactions(10, 100, 1000)...)
		})
		see(longest > 128<<10, fmt.Sprint("steps grow with the writes: ", longest))
	},
}

// farReceiver gives the source 20 ms between two requests. It takes only the iterations that it
// asks for, and each lasts for a fifth of a millisecond.
func farReceiver(t *testing.T) {
	longest := longestBurst(t, func(g *shard, _ *writer) {
		leader := g.leader()
		for end := g.now.Add(20 * wire.Millisecond); g.now < end; {
			g.step(leader)
			g.now = min(end, g.now.Add(max(leader.replica.BeforeWait(g.now), wire.Millisecond/5)))
		}
	})
	see(longest > 512<<10, fmt.Sprint("a far receiver gets the whole stride: ", longest))
}

// longestBurst copies a state, and runs a function before each round of iterations.
func longestBurst(t *testing.T, before func(*shard, *writer)) (longest int) {
	limits := paxos.DefaultLimits()
	limits.KeepBytes = 64 << 10
	g := newShardWithin(strict{t}, bothKeys, limits)
	w := newWriter(g)
	for i := range 50 {
		g.put(txn.ClientID(100+i), fmt.Sprint("long-", i), string(make([]byte, 100_000)))
	}
	back := g.boot(2, g.members[2].disk, replica.UserSpace{})
	g.members[2] = back
	g.tap = func(_ *member, d transport.Datagram) {
		transport.Each(d.Data, g.keys, func(f wire.Frame) {
			if f.Kind == wire.KindSnapshot {
				longest = max(longest, len(f.Body)&^1023) // without its cursor
			}
		})
	}
	for n := 0; back.engine.State().Snapshots.Restored == 0; n++ {
		see(n < 1000, "the copy ends")
		before(g, w)
		g.run(iteration)
	}
	g.settled()
	return longest
}
