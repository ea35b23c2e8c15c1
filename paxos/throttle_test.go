package paxos

import (
	"fmt"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// heavyLoad is a group whose leader is offered more than a follower that lags is sent.
type heavyLoad struct {
	*group
	queue     []packet
	proposed  int
	snapshots int // parts that were sent
	bytes     int // of each command
	// late is how many milliseconds later the messages of replica 2 arrive. delayed has them, by
	// the time at which they were sent.
	late    int
	delayed map[Time][]packet
}

const heavyBytes = 2 * paceBytes // of a command; one is offered each millisecond

func newHeavyLoad(t *testing.T) *heavyLoad {
	l := &heavyLoad{group: quietGroup(t, 3, DefaultLimits()), bytes: heavyBytes, delayed: map[Time][]packet{}}
	l.carry = func(p packet) { l.queue = append(l.queue, p) }
	return l
}

// run passes some milliseconds, in which replica 2 may be cut off. It returns the number of
// commands that the leader has taken.
func (l *heavyLoad) run(ms int, cut bool) int {
	leader, before := l.hosts[0], l.proposed
	for range ms {
		l.now = l.now.Add(wire.Millisecond)
		if leader.core.lead.queue.len() == 0 {
			l.proposed++
			_ = l.propose(leader, fmt.Sprint(l.proposed, strings.Repeat("x", l.bytes)))
		}
		for _, h := range l.hosts {
			l.tick(h)
		}
		sentAt := l.now.Add(-Duration(l.late) * wire.Millisecond)
		for _, p := range l.delayed[sentAt] {
			l.deliver(p)
		}
		delete(l.delayed, sentAt)
		for ; len(l.queue) > 0; l.queue = l.queue[1:] {
			p := l.queue[0]
			if p.frame.Kind == wire.KindSnapshot {
				l.snapshots++
			}
			switch {
			case cut && (p.from == 2 || p.to == 2):
			case l.late > 0 && p.from == 2:
				l.delayed[l.now] = append(l.delayed[l.now], p)
			default:
				l.deliver(p)
			}
		}
	}
	return l.proposed - before
}

func TestSlowAFollowerCatchesUpUnderHeavyLoad(t *testing.T) {
	if wrong := catchUp(t); wrong != "" {
		t.Error(wrong)
	}
}

// catchUp lets a follower miss more than the log usually keeps. It needs no snapshot, and after it
// has caught up the leader works at full speed. catchUp returns what went wrong.
func catchUp(t *testing.T) string {
	l := newHeavyLoad(t)
	l.run(100, true)
	l.run(350, false)
	taken, lacks := l.run(50, false), l.hosts[0].core.log.last()-l.hosts[2].core.log.last()
	if l.snapshots > 0 || taken < 50 || lacks > 0 {
		return fmt.Sprintf("%d parts of snapshots, %d commands in 50 ms, and the follower lacks %d",
			l.snapshots, taken, lacks)
	}
	return ""
}

// Writes never stop for a follower that is gone, and soon they do not slow down either.
func TestADeadFollowerThrottlesForAShortTime(t *testing.T) {
	l := newHeavyLoad(t)
	core := l.hosts[0].core
	l.run(100, true)
	if taken, want := l.run(100, true), 100*throttledBytes/heavyBytes; taken < want-1 || taken > want+1 {
		t.Errorf("%d commands in 100 ms, want %d", taken, want)
	}
	for core.lead.queue.len() == 0 {
		l.run(1, true)
	}
	if at, want := core.NextDeadline(), core.followers.nextEntryAt(); at > want {
		t.Errorf("the leader sleeps until %v, and a command is due at %v", at, want)
	}
	l.run(350, true)
	if taken := l.run(20, true); taken < 20 || core.KeptBytes() > l.limits.KeepBytes {
		t.Errorf("later: %d commands in 20 ms, and a log of %d bytes", taken, core.KeptBytes())
	}
}

func TestSlowTheThrottleEndsAlthoughAFollowerIsLate(t *testing.T) {
	if wrong := lateFollower(t); wrong != "" {
		t.Error(wrong)
	}
}

// lateFollower lets a follower catch up that always answers after the quorum. So it always seems to
// lack one entry, which is larger than a burst.
func lateFollower(t *testing.T) string {
	l := newHeavyLoad(t)
	l.bytes, l.late = burstBytes, 1
	l.run(40, true)
	l.run(500, false)
	core := l.hosts[0].core
	before := core.Throttled()
	if taken := l.run(50, false); before == 0 || core.Throttled() > before || taken < 50 {
		return fmt.Sprintf("%d entries were throttled, then %d of %d", before, core.Throttled()-before, taken)
	}
	return ""
}

func TestSmallEntriesAreNotKeptForAFollower(t *testing.T) {
	if wrong := smallEntries(t); wrong != "" {
		t.Error(wrong)
	}
}

// smallEntries lets a follower miss more small entries than the log usually keeps.
func smallEntries(t *testing.T) string {
	l := newHeavyLoad(t)
	core := l.hosts[0].core
	l.bytes, core.cfg.Limits.KeepBytes = 1000, 64<<10
	if l.run(200, true); core.KeptBytes() > core.cfg.Limits.KeepBytes {
		return fmt.Sprintf("the log has %d bytes", core.KeptBytes())
	}
	return ""
}
