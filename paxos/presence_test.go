package paxos

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// living is a group whose messages arrive at once.
type living struct {
	*group
	queue []packet
}

func newLiving(t *testing.T, n int) *living {
	l := &living{group: quietGroup(t, n, DefaultLimits())}
	l.carry = func(p packet) { l.queue = append(l.queue, p) }
	return l
}

func (l *living) pass(d Duration) {
	for end := l.now.Add(d); l.now < end; {
		l.now = l.now.Add(5 * wire.Millisecond)
		for _, h := range l.hosts {
			if h.core != nil {
				l.tick(h)
			}
		}
		for ; len(l.queue) > 0; l.queue = l.queue[1:] {
			l.deliver(l.queue[0])
		}
	}
}

// wants compares the presence that a replica reports with a leader, -1 for none, and the states of
// the members.
func (l *living) wants(t *testing.T, when string, who, leader int, states ...MemberState) {
	t.Helper()
	p := l.hosts[who].core.Presence()
	if p.Led != (leader >= 0) || p.Led && int(p.Leader) != leader {
		t.Errorf("%s: replica %d knows leader %d (%v), want %d", when, who, p.Leader, p.Led, leader)
	}
	for r, want := range states {
		if p.Members[r].State != want {
			t.Errorf("%s: replica %d finds member %d in state %d, want %d", when, who, r, p.Members[r].State, want)
		}
		if silent := p.Members[r].Since; want != MemberPresent && (silent == 0 || silent > l.now) {
			t.Errorf("%s: replica %d finds member %d so since %d, now it is %d", when, who, r, silent, l.now)
		}
	}
}

// A leader notices that a follower is gone. A replica that is left alone reports that there is no
// leader, and which members are missing.
func TestPresenceWhenMembersDie(t *testing.T) {
	const p, s = MemberPresent, MemberSilent
	l := newLiving(t, 3)
	l.pass(2 * wire.Second)
	for r := range 3 {
		l.wants(t, "all are well", r, 0, p, p, p)
	}
	l.crash(l.hosts[2])
	died := l.now
	l.pass(2 * wire.Second)
	l.wants(t, "one is dead", 0, 0, p, p, s)
	l.wants(t, "one is dead", 1, 0, p, p, p)
	if since := l.hosts[0].core.Presence().Members[2].Since; since < died.Add(-20*wire.Millisecond) || since > died {
		t.Errorf("silent since %d, it died at %d", since, died)
	}
	l.crash(l.hosts[0])
	died = l.now
	l.pass(2 * wire.Second)
	l.wants(t, "two are dead", 1, -1, s, p, s)
	if at := l.hosts[1].core.Presence().LedAt; at < died || at > died.Add(200*wire.Millisecond) {
		t.Errorf("led until %d, the leader died at %d", at, died)
	}
	l.start(l.hosts[2])
	l.pass(2 * wire.Second)
	l.wants(t, "one is back without memory", 1, -1, s, p, MemberRecovering)
	l.wants(t, "one is back without memory", 2, -1, s, p, p)
}

// If a process hangs while its kernel still acknowledges, the member does not count as present.
func TestPresenceOfAMemberWhoseProcessHangs(t *testing.T) {
	l := newLiving(t, 3)
	hung := l.hosts[2].core
	l.hosts[2].core = nil
	for range 400 {
		l.pass(5 * wire.Millisecond)
		f := frame(wire.KindAccepted, hung.promised, l.hosts[0].core.log.last(), 0, nil)
		f.Cluster, f.Shard, f.Sender, f.Incarnation = 1, 1, 2, hung.incarnation
		l.step(l.hosts[0], f, false)
	}
	l.wants(t, "its kernel acknowledges", 0, 0, MemberPresent, MemberPresent, MemberSilent)
}

// A member restarts with an old copy of its disk, and the others ignore it. All of them report the
// reason, and so does the member itself. When it restarts with its own disk, it recovers.
func TestPresenceOfAnOldDisk(t *testing.T) {
	l := newLiving(t, 3)
	old := l.hosts[2].disk
	for range 3 {
		l.crash(l.hosts[2])
		l.start(l.hosts[2])
		l.pass(3 * wire.Second)
		l.wants(t, "it was restarted", 0, 0, MemberPresent, MemberPresent, MemberPresent)
		if took := l.hosts[2].core.Presence().Recovered; took <= 0 || took > wire.Second {
			t.Errorf("it has recovered in %d", took)
		}
	}
	if l.hosts[2].core.Presence().Superseded != 0 {
		t.Error("a replica takes its own disk for an old one")
	}
	l.crash(l.hosts[2])
	l.wipe(l.hosts[2])
	l.start(l.hosts[2])
	l.pass(3 * wire.Second)
	if now := l.hosts[2].core; now.Presence().Superseded != 0 || now.status != Normal {
		t.Errorf("%v: a new disk is taken for an old one", now.status)
	}
	newest := l.hosts[2].core.incarnation
	l.crash(l.hosts[2])
	l.hosts[2].disk = old
	l.start(l.hosts[2])
	l.pass(4 * wire.Second)
	l.wants(t, "its disk is an old one", 0, 0, MemberPresent, MemberPresent, MemberOutdated)
	l.wants(t, "its disk is an old one", 1, 0, MemberPresent, MemberPresent, MemberOutdated)
	if got := l.hosts[2].core.Presence(); got.Superseded != newest || l.hosts[2].core.status != Recovering {
		t.Errorf("%v: it knows of incarnation %d, the last was %d", l.hosts[2].core.status, got.Superseded, newest)
	}
}
