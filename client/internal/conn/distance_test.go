package conn

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos/fitness"
)

// measured returns a distance after answers that took so many tenths of a millisecond, one in each
// second.
func measured(trips ...wire.Duration) *distance {
	d := new(distance)
	for i, trip := range trips {
		asked := wire.Time(i) * wire.Time(wire.Second)
		d.ask(asked)
		at := asked.Add(trip * wire.Millisecond / 10)
		d.ask(at) // the answer may be to the first question
		d.answer(at)
	}
	return d
}

func TestNearerMembers(t *testing.T) {
	for name, c := range map[string]struct {
		members memberDistances
		want    fitness.Set
	}{
		"beside the leader":   {memberDistances{measured(2, 2), measured(200, 200), measured(200, 200)}, 0},
		"beside a follower":   {memberDistances{measured(200, 200), measured(190, 190), measured(2, 90)}, 1 << 2},
		"in one data centre":  {memberDistances{measured(9, 9), measured(1, 1), measured(1, 1)}, 0},
		"a silent follower":   {memberDistances{measured(200, 200), measured(), measured(2, 2)}, 1 << 2},
		"one late answer":     {memberDistances{measured(900), measured(200, 200), measured(200, 200)}, 0},
		"a leader that moved": {memberDistances{measured(2, 200, 200, 200, 200), measured(2, 2)}, 1 << 1},
	} {
		if got := c.members.nearerThan(0); got != c.want {
			t.Errorf("%s: %b, want %b", name, got, c.want)
		}
	}
}
