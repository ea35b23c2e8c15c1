package participant

import (
	"testing"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

const (
	second = txn.Timestamp(wire.Second)
	hour   = 3600 * second
	noon   = 1000 * hour
)

// at applies a command in an entry with a time of day.
func (o *one) at(wall txn.Timestamp, kind wire.Kind, body []byte) Result {
	return o.Apply(o.Applied()+1, wall, [][]byte{Encode(kind, body)}, nil)[0]
}

// step applies an entry that says that the wall clocks have stepped.
func (o *one) step(wall, shift txn.Timestamp) {
	o.Step(wall, shift)
	o.Apply(o.Applied()+1, wall, nil, nil)
}

func (o *one) expires(key string) txn.Timestamp { return o.Value([]byte(key)).Expires }

func atNoon(t *testing.T, level wire.Level) *one {
	o := newOne(t)
	o.at(noon, wire.KindLevel, enc(&twopc.Level{To: level}))
	return o
}

// lock writes a key that lives for five seconds.
func lock(key string) txn.Work {
	w := writes(key)
	w.Writes[0].Expiry = txn.TTL(5 * wire.Second)
	return w
}

// draggedAhead commits a lock with a shard whose clocks are an hour ahead.
func draggedAhead(t *testing.T, level wire.Level) *one {
	o := atNoon(t, level)
	o.at(noon, wire.KindPrepare, prepare(1, lock("k")))
	o.at(noon+1, wire.KindSettle, enc(&twopc.Settle{ID: tid(1), Commit: true, Time: noon + hour}))
	return o
}

// steadyRules are scenarios that return whether a rule holds, by the mutant that breaks it.
var steadyRules = map[string]func(*testing.T) bool{
	"ttl-from-clock-ahead": func(t *testing.T) bool {
		return draggedAhead(t, feature.Disks).expires("k") == noon+1+5*second
	},
	"steady-below-its-level": func(t *testing.T) bool {
		return draggedAhead(t, feature.Disks-1).expires("k") == noon+hour+5*second
	},
	"ttl-from-before-the-step": func(t *testing.T) bool {
		o := atNoon(t, feature.Disks)
		vote := o.at(noon, wire.KindPrepare, prepare(1, lock("k")))
		o.step(noon+hour, hour)
		o.at(noon+hour, wire.KindCommit, enc(&twopc.Commit{ID: tid(1), Time: vote.Time + 10, Secret: ours.commit}))
		return o.expires("k") == noon+hour+5*second
	},
	"set-back-unnoticed": func(t *testing.T) bool {
		o := atNoon(t, feature.Disks)
		o.at(noon+hour, wire.KindSubmit, submit(1, lock("k")))
		o.at(noon+second, wire.KindAdvance, enc(&twopc.Advance{}))
		return o.expires("k") == noon+6*second
	},
	"sweep-from-before-the-step": func(t *testing.T) bool {
		o := atNoon(t, feature.Disks)
		o.at(noon, wire.KindSubmit, submit(1, lock("k")))
		o.step(noon-hour, -hour)
		o.at(noon-hour+6*second, wire.KindSweep, enc(&twopc.Sweep{Until: noon - hour + 6*second}))
		return o.has("k") // early replies have not foreseen its end
	},
	"sweep-from-between-two-steps": func(t *testing.T) bool {
		o := draggedAhead(t, feature.Disks)
		o.sweep(noon+second, noon+hour)
		return o.has("k")
	},
	"sweep-foreseen-across-a-step": func(t *testing.T) bool {
		o, w := atNoon(t, feature.Disks), lock("k")
		o.at(noon, wire.KindSubmit, submit(1, w))
		o.step(noon+hour, hour)
		return o.Affects(&Sweep{Message: twopc.Sweep{Until: noon + 6*second}}, &w) // the step may be undone first
	},
	"sessions-by-clock-ahead": func(t *testing.T) bool {
		o := draggedAhead(t, feature.Disks)
		idle := func() int { return len(o.IdleSessions(600*second, nil)) }
		o.at(noon+500*second, wire.KindSubmit, submit(2, writes("a")))
		o.at(noon+1000*second, wire.KindAdvance, enc(&twopc.Advance{}))
		used := idle() == 0
		o.at(noon+1200*second, wire.KindAdvance, enc(&twopc.Advance{}))
		return used && idle() == 1
	},
	"clocks-ahead-do-not-follow": func(t *testing.T) bool {
		o, seen := draggedAhead(t, feature.Disks), noon+hour+1000
		stamped := o.at(noon+second, wire.KindSubmit, enc(&txn.Submit{ID: tid(2), Session: 1, LowWater: 1, After: seen, Work: writes("a")}))
		o.at(noon+second, wire.KindPrepare, prepare(3, writes("b")))
		return stamped.Time > seen && o.at(noon+second, wire.KindCommit, enc(&twopc.Commit{ID: tid(3), Time: seen + 1000, Secret: ours.commit})).Time == seen+1000
	},
	"clients-keep-a-clock-ahead": func(t *testing.T) bool {
		o := draggedAhead(t, feature.Disks)
		for i := range txn.Timestamp(1000) { // in ten seconds
			o.at(noon+i*second/100, wire.KindAdvance, enc(&twopc.Advance{To: o.Clock() + second/50}))
		}
		return o.Clock() < noon+hour+second
	},
	"merge-at-clock-ahead": func(t *testing.T) bool {
		o := draggedAhead(t, feature.Disks)
		o.RestoreCopy(wire.Generation(1).Base()+1, [][]byte{Encode(wire.KindSubmit, submit(2, lock("merged")))})
		return o.expires("merged") == noon+1+5*second
	},
}

func TestRulesOfTheSteadyClock(t *testing.T) {
	for name, holds := range steadyRules {
		if !holds(t) {
			t.Errorf("the state has the mistake %s", name)
		}
	}
}

func TestASnapshotHasTheSteadyClock(t *testing.T) {
	o, fixed := atNoon(t, feature.Disks), writes("fixed")
	fixed.Writes[0].Expiry = txn.Expiry(noon + 2*hour)
	o.at(noon+second, wire.KindSubmit, submit(1, join(fixed, lock("k"))))
	o.step(noon+hour, hour)
	data, _, _, err := o.Snapshot().Piece(nil, 1<<20)
	copied := &one{t: t, State: newState()}
	staging := copied.Stage()
	if err != nil || staging.Add(data) != nil {
		t.Fatal(err)
	}
	copied.Restore(staging)
	for _, shift := range []txn.Timestamp{hour, 0} {
		copied.step(noon+2*second+shift, shift)
		if k, fixed := copied.expires("k"), copied.expires("fixed"); k != noon+6*second+shift || fixed != noon+2*hour {
			t.Errorf("shift %d: the keys expire at %d and %d", shift, k, fixed)
		}
	}
}
