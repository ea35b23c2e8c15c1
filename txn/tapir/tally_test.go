package tapir

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

func TestTally(t *testing.T) {
	if wrong := countsWrong(); wrong != "" {
		t.Error(wrong)
	}
}

// countsWrong returns the cases in which a tally is wrong.
func countsWrong() (wrong string) {
	three, five := []wire.Incarnation{1, 1, 1}, []wire.Incarnation{1, 1, 7, 1, 1}
	yes := func(v wire.View, members []wire.Incarnation) func(*Tally) {
		return func(t *Tally) { t.Yes(v, members) }
	}
	noted := func(r wire.ReplicaID, v wire.View, i wire.Incarnation) func(*Tally) {
		return func(t *Tally) { t.Noted(r, v, i) }
	}
	for name, c := range map[string]struct {
		replies []func(*Tally)
		want    bool
	}{
		"nothing":                   {nil, false},
		"no early yes":              {[]func(*Tally){noted(0, 0, 1), noted(1, 0, 1), noted(2, 0, 1)}, false},
		"both followers":            {[]func(*Tally){noted(1, 3, 1), yes(3, three), noted(2, 3, 1)}, true},
		"one follower":              {[]func(*Tally){noted(1, 3, 1), yes(3, three)}, false},
		"one follower twice":        {[]func(*Tally){noted(1, 3, 1), yes(3, three), noted(1, 3, 1)}, false},
		"the leader does not count": {[]func(*Tally){noted(1, 3, 1), yes(3, three), noted(0, 3, 1)}, false},
		"another view":              {[]func(*Tally){noted(1, 3, 1), yes(3, three), noted(2, 4, 1)}, false},
		"an earlier incarnation":    {[]func(*Tally){noted(1, 0, 1), noted(2, 0, 1), noted(3, 0, 1), noted(4, 0, 1), yes(0, five)}, false},
		"three of four followers":   {[]func(*Tally){noted(1, 0, 1), noted(2, 0, 7), noted(3, 0, 1), yes(0, five)}, false},
		"four followers":            {[]func(*Tally){noted(1, 0, 1), noted(2, 0, 7), noted(3, 0, 1), noted(4, 0, 1), yes(0, five)}, true},
		"two are not enough for a group that has grown to five": {[]func(*Tally){noted(1, 0, 1), noted(2, 0, 7), yes(0, five)}, false},
		"recorded again in the next view":                       {[]func(*Tally){noted(0, 0, 1), noted(2, 0, 1), yes(1, three), noted(2, 1, 1), noted(0, 1, 1)}, true},
		"late replies of an earlier view":                       {[]func(*Tally){noted(0, 1, 1), noted(2, 1, 1), noted(2, 0, 1), yes(1, three), yes(0, three)}, true},
		"followers of the members before":                       {[]func(*Tally){noted(1, 0, 1), noted(2, 0, 1), yes(1<<32+2, three), noted(1, 1<<32+2, 1)}, false},
		"a follower with another number":                        {[]func(*Tally){noted(4, 0, 1), noted(2, 0, 7), noted(3, 0, 1), yes(0, five), noted(1, 1<<32+2, 1)}, false},
		"two are enough for a group that has shrunk to three":   {[]func(*Tally){yes(0, five), noted(4, 0, 1), yes(1<<32+2, three), noted(1, 1<<32+2, 1), noted(2, 1<<32+2, 1)}, true},
		"members that cannot be":                                {[]func(*Tally){yes(1, nil), yes(1, make([]wire.Incarnation, 99)), noted(200, 1, 1)}, false},
	} {
		var tally Tally
		for _, reply := range c.replies {
			reply(&tally)
		}
		if got := tally.Decided(); got != c.want {
			wrong += fmt.Sprintf("%s: decided %v, want %v\n", name, got, c.want)
		}
	}
	return wrong
}
