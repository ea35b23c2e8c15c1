package check

import "testing"

func TestAttempts(t *testing.T) {
	var h History
	commit := func(ops ...Op) {
		at := int64(10 * len(h))
		h = append(h, Txn{Client: len(h), Start: at, End: at + 5, Ops: ops, Outcome: Committed})
	}
	commit(Write("a", "a1"), Write("b", "b1"), Write("gone", "g1"), Append("list", "x"))
	commit(Write("a", "a2"), Write("b", "b2"), Delete("gone"), Append("list", "y"))
	commit(Read("a", Of("a2")), Read("d", Absent), Write("c", "c1"))
	commit(Write("d", "d1"))
	commit(Write("apart", "p1"))
	commit(Read("apart", Of("p1")), Read("late", Absent), Read("list", Of("x y")))
	commit(Write("late", "l1"))
	h = append(h,
		Txn{Start: 1, End: 2, Ops: []Op{Write("a", "aborted")}, Outcome: Aborted},
		Txn{Start: 1, End: 2, Ops: []Op{Write("a", "unknown")}, Outcome: Unknown})

	for name, c := range map[string]struct {
		ops  []Op
		want AnomalyKind
	}{
		"an outdated state":                   {[]Op{Read("a", Of("a1")), Read("b", Of("b1")), Read("c", Absent)}, ""},
		"the last state":                      {[]Op{Read("a", Of("a2")), Read("gone", Absent), Read("d", Of("d1"))}, ""},
		"without an independent transaction":  {[]Op{Read("a", Of("a1")), Read("apart", Of("p1"))}, ""},
		"against the order of a mere reader":  {[]Op{Read("apart", Absent), Read("late", Of("l1"))}, ""},
		"its own write":                       {[]Op{Read("b", Of("b1")), Write("a", "a2"), Read("a", Of("a2")), Read("c", Absent)}, ""},
		"the write of an unknown outcome":     {[]Op{Read("a", Of("unknown")), Read("b", Of("b1"))}, ""},
		"a transaction in part":               {[]Op{Read("a", Of("a1")), Read("b", Of("b2"))}, TornRead},
		"a delete without the rest":           {[]Op{Read("a", Of("a1")), Read("gone", Absent)}, TornRead},
		"an append without the rest":          {[]Op{Read("a", Of("a1")), Read("list", Of("x y"))}, TornRead},
		"without what a transaction has read": {[]Op{Read("b", Of("b1")), Read("c", Of("c1"))}, TornRead},
		"without a reader of the old value":   {[]Op{Read("c", Absent), Read("d", Of("d1"))}, TornRead},
		"two values of one key":               {[]Op{Read("a", Of("a1")), Read("a", Of("a2"))}, TornRead},
		"an aborted write":                    {[]Op{Read("a", Of("aborted"))}, DirtyRead},
	} {
		v := Attempts(h, []Txn{{Start: 100, End: 110, Ops: c.ops}})
		if got, _ := v.Shortest(); got.Kind != c.want || v.OK != (c.want == "") {
			t.Errorf("%s: %v, want %q", name, v, c.want)
		}
	}
}
