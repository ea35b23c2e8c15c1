package participant

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

func (o *one) version(key string) txn.Timestamp { return VersionOf(o.Store(), []byte(key), 0) }

// requires writes "other" on the condition that a key has a version.
func requires(key string, version txn.Timestamp) txn.Work {
	return join(txn.Work{Reads: []txn.Read{txn.Require([]byte(key), version)}}, writes("other"))
}

// verdict applies a transaction, and describes its result.
func (o *one) verdict(kind wire.Kind, body []byte) string {
	r := o.do(kind, body)
	switch {
	case r.Status != txn.StatusNo:
		return r.Status.String()
	case r.Failure == txn.FailureCondition:
		return "false at " + string(r.Key)
	}
	return "conflict at " + string(r.Key)
}

// requireScenarios begin with the key "k".
var requireScenarios = []struct {
	name, mutants, want string
	level               wire.Level
	play                func(o *one) string
}{
	{"only the present version holds", "requirement-ignored requirement-is-read", "committed, false at k, false at k, false at none, committed", feature.Gate,
		func(o *one) (all string) {
			v := o.version("k")
			for i, w := range []txn.Work{requires("k", v), requires("k", v-1), requires("k", 0), requires("none", v), requires("none", 0)} {
				all += ", " + o.verdict(wire.KindSubmit, submit(uint64(i+1), w))
			}
			return all[2:]
		}},
	{"a deleted key is absent", "tombstone-has-version", "committed", feature.Gate, func(o *one) string {
		o.do(wire.KindSubmit, submit(1, deletes("k")))
		return o.verdict(wire.KindSubmit, submit(2, requires("k", 0)))
	}},
	{"a key that comes back has another version", "", "false at k", feature.Gate, func(o *one) string {
		v := o.version("k")
		o.do(wire.KindSubmit, submit(1, deletes("k")))
		o.put("k")
		return o.verdict(wire.KindSubmit, submit(2, requires("k", v)))
	}},
	{"a prepared requirement locks like a read, also in a snapshot", "", "yes, yes, conflict at k", feature.Gate, func(o *one) string {
		only := txn.Work{Reads: requires("k", o.version("k")).Reads}
		first := o.verdict(wire.KindPrepare, prepare(1, only))
		o = restored(o.t.(*testing.T), o)
		return first + ", " + o.verdict(wire.KindPrepare, prepare(2, only)) + ", " + o.verdict(wire.KindSubmit, submit(3, writes("k")))
	}},
	{"a prepared write is a conflict, and no failure", "", "conflict at k, committed", feature.Gate, func(o *one) string {
		o.do(wire.KindPrepare, prepare(1, deletes("k")))
		locked := o.verdict(wire.KindSubmit, submit(2, requires("k", 0)))
		o.do(wire.KindCommit, commit(1))
		return locked + ", " + o.verdict(wire.KindSubmit, submit(3, requires("k", 0)))
	}},
	{"an early reply needs a true requirement", "requirement-is-ahead", "true false", feature.Gate, func(o *one) string {
		foreseen := func(v txn.Timestamp) bool {
			d := o.NewDecoder()
			c, _ := d.Decode(Encode(wire.KindSubmit, submit(1, requires("k", v))))
			_, _, ok := o.Foresee(c.(Transaction))
			return ok
		}
		return fmt.Sprint(foreseen(o.version("k")), foreseen(0))
	}},
	{"below its level it is a read that fails", "requirement-below-level", "conflict at k, conflict at none", feature.Gate - 1, func(o *one) string {
		return o.verdict(wire.KindSubmit, submit(1, requires("k", o.version("k")))) + ", " + o.verdict(wire.KindSubmit, submit(2, requires("none", 0)))
	}},
	{"of merged additions only the last sum has a version", "each-sum-has-version", "n=1 false, m=1 true, n=3 true, k= false", feature.Gate, func(o *one) (all string) {
		after := txn.EndOf(o.Clock())
		merged := join(add("n", 1), add("m", 1), add("n", 2), deletes("k"))
		o.do(wire.KindSubmit, enc(&txn.Submit{ID: tid(1), Session: 1, Work: merged, Parts: txn.Parts{0, 0, 1, 1}}))
		reply, _ := restored(o.t.(*testing.T), o).history.Read(&txn.WatchRequest{After: after}, txn.Stamp{}, o.Clock())
		for _, c := range reply.Changes {
			all += fmt.Sprintf(", %s=%s %v", c.Key, c.Value, c.Versioned)
		}
		return all[2:]
	}},
	{"a clock that is ahead repeats no lost version", "lost-versions-return", "true true", feature.Gate, func(o *one) string {
		survivor := restored(o.t.(*testing.T), o) // entries have the time 0, so the clock only counts
		for range 100 {
			o.put("k")
		}
		survivor.RestoreCold(wire.Generation(1).Base()+1, [][]byte{Encode(wire.KindSubmit, submit(1, writes("k")))})
		return fmt.Sprint(survivor.version("k") > o.version("k"), survivor.Clock() > o.Clock())
	}},
}

// wrongRequirement plays a scenario, and returns what has gone wrong.
func wrongRequirement(t *testing.T, i int) string {
	s := requireScenarios[i]
	o := oneAt(t, s.level)
	o.Apply(o.Applied()+1, 1<<40, [][]byte{Encode(wire.KindSubmit, submit(500, writes("k")))}, nil)
	if got := s.play(o); got != s.want {
		return fmt.Sprintf("%s: %s, want %s", s.name, got, s.want)
	}
	return ""
}

func TestRequirements(t *testing.T) {
	for i := range requireScenarios {
		if wrong := wrongRequirement(t, i); wrong != "" {
			t.Error(wrong)
		}
	}
}
