package ir

import (
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"pgregory.net/rapid"
)

func proposal(seq uint64, command string, keys ...string) Proposal {
	p := Proposal{ID: ID{1, seq}, Command: []byte(command)}
	for _, k := range keys {
		p.Cells = append(p.Cells, wire.CellOf([]byte(k)))
	}
	return p
}

func TestRecord(t *testing.T) {
	var r Record
	add := func(why string, p Proposal, want bool) {
		t.Helper()
		if got := r.Add(p, 5); got != want {
			t.Errorf("%s: recorded %v, want %v", why, got, want)
		}
	}
	add("the first one", proposal(1, "one", "a", "b"), true)
	add("a copy", proposal(1, "one", "a", "b"), true)
	add("another command under its ID", proposal(1, "eno", "a", "b"), false)
	add("a common key", proposal(2, "two", "b", "c"), false)
	add("other keys", proposal(3, "three", "c"), true)
	add("unknown keys", proposal(4, "four"), false)
	_, unknown := r.Settle(ID{1, 9})
	if cells, ok := r.Settle(ID{1, 1}); unknown || !ok || len(cells) != 2 || r.Len() != 1 {
		t.Errorf("the cells %v are free, %d proposals are left", cells, r.Len())
	}
	add("when the conflict has ended", proposal(2, "two", "b"), true)

	r.Restore(proposal(5, "five"), 5)
	add("next to one with unknown keys", proposal(6, "six", "f"), false)
	r.Settle(ID{1, 5})
	add("when that one has ended", proposal(6, "six", "f"), true)
}

func TestARecordIsBounded(t *testing.T) {
	var r Record
	if r.Add(proposal(0, string(make([]byte, wire.MaxProposal+1)), "k"), 0) || r.Add(proposal(0, "k", make([]string, wire.ProposalCells+1)...), 0) {
		t.Error("a large proposal is recorded")
	}
	for seq := uint64(0); ; seq++ {
		p := Proposal{ID: ID{1, seq}, Command: make([]byte, wire.MaxProposal), Cells: []wire.Cell{wire.Cell(seq)}}
		if r.Add(p, 0) {
			continue
		}
		if seq != MaxBytes/wire.MaxProposal {
			t.Errorf("%d proposals of %d bytes fit", seq, wire.MaxProposal)
		}
		break
	}
	r = Record{}
	for seq := range uint64(MaxProposals) {
		r.Add(Proposal{ID: ID{1, seq}, Cells: []wire.Cell{wire.Cell(seq)}}, 0)
	}
	if r.Len() != MaxProposals || r.Add(Proposal{ID: ID{2, 0}, Cells: []wire.Cell{wire.CellMask}}, 0) {
		t.Errorf("%d small proposals fit, and one more", r.Len())
	}
}

func TestOverdue(t *testing.T) {
	var r Record
	r.Add(proposal(1, "one", "a"), 10)
	r.Add(proposal(2, "two", "b"), 20)
	for _, c := range []struct {
		now  wire.Time
		want int
	}{{9, 0}, {10, 1}, {11, 0}, {20, 1}, {40, 2}} {
		if due := r.Overdue(c.now, c.now+20); len(due) != c.want {
			t.Errorf("at %d: %d are due, want %d", c.now, len(due), c.want)
		}
	}
}

// Whatever followers record, and whichever of them vote: what enough of them have recorded is
// merged, and nothing that conflicts with another merged command.
func TestMergeKeepsWhatIsDecided(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.SampledFrom([]int{3, 5, 7, 9}).Draw(t, "n")
		proposals := make([]Proposal, rapid.IntRange(1, 6).Draw(t, "proposals"))
		for i := range proposals {
			cells := rapid.SliceOfNDistinct(rapid.Uint16Range(0, 3), 1, 2, rapid.ID).Draw(t, "cells")
			proposals[i] = Proposal{ID: ID{1, uint64(i)}, Command: []byte{byte(i)}}
			for _, c := range cells {
				proposals[i].Cells = append(proposals[i].Cells, wire.Cell(c))
			}
		}
		followers := make([]Record, n-1)
		noted := make([]int, len(proposals))
		for f := range followers {
			for _, i := range rapid.Permutation(indices(len(proposals))).Draw(t, "arrival") {
				if rapid.IntRange(0, 7).Draw(t, "lost") > 0 && followers[f].Add(proposals[i], 0) {
					noted[i]++
				}
			}
		}
		voters := rapid.Permutation(indices(n-1)).Draw(t, "voters")[:rapid.IntRange(wire.Majority(n), n-1).Draw(t, "votes")]
		var records []Vote
		for _, v := range voters {
			records = append(records, followers[v].Vote())
		}
		merged := CommandsOf(Merge(records, len(voters), n))
		var cells []wire.Cell
		for _, command := range merged {
			for _, c := range proposals[command[0]].Cells {
				if slices.Contains(cells, c) {
					t.Fatalf("%v conflict", merged)
				}
				cells = append(cells, c)
			}
		}
		for i, p := range proposals {
			if noted[i] >= wire.FastFollowers(n) && !slices.ContainsFunc(merged, func(c []byte) bool { return c[0] == p.Command[0] }) {
				t.Fatalf("proposal %d is lost: merged %v", i, merged)
			}
		}
	})
}

// A merged proposal gets the time by which enough voters had it. One wrong clock does not make that
// earlier, and a voter outside the fast quorum does not make it later.
func TestTimesOfMergedProposals(t *testing.T) {
	for _, c := range []struct {
		name  string
		n     int
		times []int64
		want  int64
	}{
		{"equal clocks", 3, []int64{101, 100}, 101},
		{"a clock is behind", 3, []int64{100, 1}, 100},
		{"a late voter", 5, []int64{900, 100, 101}, 101},
		{"an older voter", 3, []int64{100, 0}, Undated},
	} {
		var records []Vote
		for _, at := range c.times {
			records = append(records, Vote{Commands: [][]byte{{2}, {1}}, Times: []int64{at, at / 2}})
		}
		merged := Merge(records, len(records), c.n)
		at := slices.IndexFunc(merged, func(m Merged) bool { return m.Command[0] == 2 })
		if len(merged) != 2 || merged[at].Time != c.want || merged[0].Time > merged[1].Time {
			t.Errorf("%s: %v, want the time %d", c.name, merged, c.want)
		}
	}
}

func indices(n int) []int {
	all := make([]int, n)
	for i := range all {
		all[i] = i
	}
	return all
}
