package tapir

import (
	"testing"

	"github.com/anodekv/anode/paxos/wire"
)

// Nearly all commits take the faster path, and a change is noticed. Early decisions that save less
// than an eighth are not worth their messages.
func TestPaceFollowsTheFasterPath(t *testing.T) {
	var p Pace
	for _, c := range []struct{ early, log wire.Duration }{{10, 20}, {30, 20}, {20, 20}, {18, 20}, {10, 20}} {
		const commits = 10_000
		proposed := 0
		for i := range 2 * commits {
			took, propose := c.log, p.Propose(0)
			if propose {
				took = c.early
			}
			p.Took(propose, took)
			if i >= commits && propose {
				proposed++
			}
		}
		rare := proposed
		if c.early < 7*c.log/8 {
			rare = commits - proposed
		}
		if rare == 0 || rare > commits/40 {
			t.Errorf("%d early, %d by the log: %d of %d commits were proposed", c.early, c.log, proposed, commits)
		}
	}
}

// Early decisions can slow down everybody on a busy machine, although each of them is faster than a
// commit by the log at the same time.
func TestPaceSeesWhatEarlyDecisionsCostOthers(t *testing.T) {
	const clients = 64
	var p Pace
	var underway []bool // whether each commit was proposed
	proposed, early := 0, 0
	for i := range 50_000 {
		propose := p.Propose(len(underway))
		underway = append(underway, propose)
		if propose {
			proposed++
			early++
		}
		if len(underway) < clients {
			continue
		}
		took := wire.Duration(1000 + 10*early) // more messages are under way
		if underway[0] {
			took -= 200
			early--
		}
		p.Took(underway[0], took)
		underway = underway[1:]
		if i == 25_000 {
			proposed = 0
		}
	}
	if proposed > 25_000/20 {
		t.Errorf("%d of the last 25,000 commits were proposed", proposed)
	}
}

// Trials cost a busy client little even in its first seconds, and it still notices a change.
func TestABusyClientRarelyTriesWhatGainsNothing(t *testing.T) {
	var p Pace
	run := func(commits int, early wire.Duration) (proposed int) {
		for range commits {
			if p.Propose(64) {
				p.Took(true, early)
				proposed++
			} else {
				p.Took(false, 20)
			}
		}
		return proposed
	}
	if n := run(40_000, 25); n > 40_000*3/100 {
		t.Errorf("%d of the first 40,000 commits were proposed", n)
	}
	if n := run(40_000, 10); n < 20_000 {
		t.Errorf("%d of 40,000 commits were proposed after that had become faster", n)
	}
}

// On a full machine, a proposal can overtake the commits of other clients, and slows all of them.
func TestPaceProposesNothingIntoQueues(t *testing.T) {
	var p Pace
	proposed := 0
	for range 10_000 {
		if p.Propose(0) {
			p.TookQueued(true, 3*wire.Millisecond, 200*wire.Microsecond)
			proposed++
		} else {
			p.TookQueued(false, 4*wire.Millisecond, 200*wire.Microsecond)
		}
	}
	if proposed > 200 {
		t.Errorf("%d of 10,000 commits were proposed", proposed)
	}
}

func TestPaceForgetsABurst(t *testing.T) {
	var p Pace
	proposed := func(commits, underway int, early wire.Duration) (n int) {
		for range commits {
			took, propose := wire.Duration(20), p.Propose(underway)
			if propose {
				took, n = early, n+1
			}
			p.Took(propose, took)
		}
		return n
	}
	proposed(10_000, 63, 30)
	if n := proposed(calmAfter-1, 0, 10) + proposed(1, 2, 10) + proposed(calmAfter-1, 0, 10); n > 0 {
		t.Errorf("%d commits were proposed in short pauses", n)
	}
	if n := proposed(1000, 0, 10); n < 900 {
		t.Errorf("%d of 1000 commits were proposed after the burst", n)
	}
}
