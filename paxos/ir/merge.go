package ir

import (
	"cmp"
	"math"
	"slices"

	"github.com/anodekv/anode/internal/wire"
)

// Undated is the time of a merged proposal if too few voters know when they have recorded it.
const Undated = math.MaxInt64

// Vote is the record of one voter. Times has the [Proposal.Time] of each command, or is empty.
type Vote struct {
	Commands [][]byte
	Times    []int64
}

func (v *Vote) timeOf(i int) int64 {
	if i >= len(v.Times) {
		return Undated
	}
	return cmp.Or(v.Times[i], Undated)
}

// Merged is a command that may have been decided on the fast path.
type Merged struct {
	Command []byte
	// Time is when enough voters had recorded it. If it was decided on the fast path, that is
	// during the call of its client, because as many voters were in the fast quorum. At least two
	// voters count, so one wrong clock cannot make it earlier.
	Time int64
}

// Merge returns the commands that may have been decided on the fast path, in the order of their
// times, by the votes for a new leader of a group of n replicas. There must be at least f+1 votes,
// or f without the leader of the best log's view. Each element of records has what one voter has
// recorded in this view. Voters that were not in it have no element, but count as votes.
//
// Commands are compared byte by byte. Somebody else may have used the ID of a transaction for
// another command.
func Merge(records []Vote, votes, n int) (merged []Merged) {
	needed := wire.MergeQuorum(votes, n)
	found := map[string][]int64{}
	for _, record := range records {
		for i, command := range record.Commands {
			times := append(found[string(command)], record.timeOf(i))
			found[string(command)] = times
			if len(times) == needed {
				merged = append(merged, Merged{Command: command})
			}
		}
	}
	for i := range merged {
		times := found[string(merged[i].Command)]
		slices.Sort(times)
		merged[i].Time = times[needed-1]
	}
	slices.SortStableFunc(merged, func(a, b Merged) int { return cmp.Compare(a.Time, b.Time) })
	return merged
}

// CommandsOf returns the commands of merged proposals.
func CommandsOf(merged []Merged) (commands [][]byte) {
	for _, m := range merged {
		commands = append(commands, m.Command)
	}
	return commands
}
