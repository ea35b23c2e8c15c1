package programs

import (
	"fmt"
	"strings"
)

// The kinds of keys.
const (
	Register = "r"
	Cell     = "c" // for reads and writes of several keys
	List     = "l"
	Account  = "a"
	Counter  = "n"
	Set      = "m"
	// Exclusive, OnCall and Slot are for the three kinds of write skew.
	Exclusive = "s"
	OnCall    = "e"
	Slot      = "d"

	Hot       = "h"
	BesideHot = "i"
	// Busy keys are shared by slow and quick transactions. Those add to two keys of the kind Sum,
	// or CalmSum if there are no faults.
	Busy    = "b"
	Sum     = "p"
	CalmSum = "q"
	// Own keys belong to one worker of a crowd at a time.
	Own = "w"
	// Sales are the totals and tills of shops. Histories omit them.
	Sales = "v"
)

// Numbers of keys that are the same in all loads.
const (
	slots     = 4 // of a range in which at most one key may exist
	busyKeys  = 6
	besideHot = 4
)

// Opening is the balance of an account that was never written.
const Opening = 100

// FillerMark is in the keys that only make a range longer than a page. Histories omit them.
const FillerMark = "~"

// Keys names the keys of a load. Their numbers are small, so that transactions conflict.
type Keys struct {
	Prefix                                      string
	Registers, Cells, Lists, Accounts, Counters int
	// Pairs is the number of invariants for each kind of write skew.
	Pairs         int
	Sets, Members int
	OwnPairs      int
}

// Key returns the key of a kind with some numbers.
func (k Keys) Key(kind string, n ...int) string {
	var b strings.Builder
	b.WriteString(k.Prefix + kind)
	for _, i := range n {
		fmt.Fprintf(&b, "/%02d", i)
	}
	return b.String()
}

// Many returns the first n keys of a kind.
func (k Keys) Many(kind string, n int) (all []string) {
	for i := range n {
		all = append(all, k.Key(kind, i))
	}
	return all
}

// Below returns the first n keys below key i of a kind.
func (k Keys) Below(kind string, i, n int) []string {
	return k.Many(fmt.Sprintf("%s/%02d", kind, i), n)
}

// Recorded returns all keys that a history with so many generations of lists can have. Keys with a
// common invariant are in one group.
func (k Keys) Recorded(generations int) [][]string {
	groups := [][]string{
		k.Many(Register, k.Registers), k.Many(Cell, k.Cells), k.Many(Account, k.Accounts), k.Many(Counter, k.Counters),
		k.Many(Own, 2*k.OwnPairs), append(k.Many(Busy, busyKeys), k.Key(CalmSum, 0)), append(k.Many(BesideHot, besideHot), k.Key(Hot)),
	}
	for i := range k.Pairs {
		groups = append(groups, k.Below(Exclusive, i, 2), k.Below(OnCall, i, 2), k.Below(Slot, i, slots))
	}
	for i := range k.Sets {
		groups = append(groups, k.Below(Set, i, k.Members))
	}
	for generation := range generations {
		groups = append(groups, k.Below(List, generation, k.Lists))
	}
	return groups
}
