package sim

import (
	"errors"
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator"
)

// runDeposals runs a seed in which leaders are deposed again and again.
func runDeposals(seed int64, m Mode) (Report, error) {
	return guarded(seed, func() (Report, error) {
		s := newPlanned(seed, false, Cut{Faults: 4 * wire.Second}, func(p *Plan) {
			p.Shards, p.Crowd, p.Large, p.OlderLevel, p.Faults = 1, 0, false, false, 4*wire.Second
			if p.Hosts, p.Replicas = 5, 3+2*int(seed%2); seed%4 != 0 {
				p.Lease = 0
			}
			m.plan(seed, p)
		})
		s.nemesis.mix = []fault{{"depose", (*nemesis).depose}}
		return s.run()
	})
}

func TestADeposedLeaderAnswersInVain(t *testing.T) {
	for seed := int64(1); seed < 20; seed++ {
		r, err := runDeposals(seed, Mode{})
		if err != nil {
			t.Fatal(err)
		}
		if r.Situations[readDeposed] > 0 {
			return
		}
	}
	t.Error("no deposed leader has answered")
}

// runHiddenDeletion lets a transaction read a key that is deleted and then moves, after its first
// read. It returns how many such reads were confirmed.
func runHiddenDeletion(seed int64) (confirmed int, err error) {
	s := newPlanned(seed, false, Cut{}, func(p *Plan) {
		Mode{Moves: true}.plan(seed, p)
		p.Crowd = 0
	})
	c := s.newDriver(oldClientHost, true)
	s.mortality, s.nemesis.mix = 0, []fault{{"none", func(*nemesis) func() { return nil }}}
	do := func(call func(token uint64)) (done coordinator.Completion) {
		call(c.await(func(d coordinator.Completion) { done = d }))
		s.w.run(s.w.now.Add(healing), func() bool { return done.Result != 0 })
		return done
	}
	var keys [][]byte
	for i := range 24 {
		keys = append(keys, fmt.Append(nil, "hidden", i))
	}
	write := func(deletes bool) bool {
		var work txn.Work
		for _, key := range keys {
			work.Writes = append(work.Writes, txn.Write{Key: key, Delete: deletes})
		}
		return do(func(token uint64) { c.coord.Commit(c.now(), token, coordinator.Commit{Work: work}) }).Result == coordinator.ResultCommitted
	}
	read := func(keys ...[]byte) coordinator.Completion {
		return do(func(token uint64) {
			c.coord.Read(c.now(), token, txn.KeyRead{Keys: keys, ReadOptions: txn.ReadOptions{Linearizable: true}})
		})
	}
	s.nemesis.startMoves()
	for range 6 {
		written := write(false)
		read(keys...)
		first, layout := read(keys...), c.coord.Layout()
		if !written || !first.Window.Span().Holds() || !write(true) {
			continue
		}
		s.w.run(s.w.now.Add(wire.Second), func() bool { return false })
		for _, key := range keys {
			second := read(key)
			if first.Window.Span().And(second.Window.Span()).Holds() {
				return confirmed, errors.New("a key counts as present and absent at one moment")
			}
			before, _ := layout.Of(key)
			if now, _ := c.coord.Layout().Of(key); now != before && second.Window.Span().From != 0 {
				confirmed++
			}
		}
	}
	return confirmed, s.w.failed
}

func TestAMoveHidesNoDeletion(t *testing.T) {
	for seed := range int64(20) {
		confirmed, err := runHiddenDeletion(seed)
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if confirmed > 0 {
			return
		}
	}
	t.Error("no deleted key has moved")
}
