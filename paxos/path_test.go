package paxos

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos/times"
)

func TestALeaderThatHearsItsFollowersAndCannotCommitSaysSo(t *testing.T) {
	l := newLiving(t, 3)
	carry, leader := l.carry, l.hosts[0]
	l.pass(2 * times.StalledAfter)
	if since := leader.core.Presence().Stalled; since != 0 {
		t.Fatalf("without commands it is stalled since %d", since)
	}
	l.carry = func(p packet) {
		if p.frame.Kind != wire.KindAccept {
			carry(p)
		}
	}
	began := l.now
	if err := l.propose(leader, "lost"); err != nil {
		t.Fatal(err)
	}
	l.pass(times.StalledAfter / 2)
	early := leader.core.Presence().Stalled
	l.pass(times.StalledAfter)
	if p := leader.core.Presence(); early != 0 || !p.Led || p.Stalled < began || p.Stalled.Sub(began) > 10*wire.Millisecond {
		t.Errorf("entries are lost since %d; stalled since %d, later %+v", began, early, p)
	}
	l.carry = carry
	l.pass(wire.Second)
	if since := leader.core.Presence().Stalled; since != 0 {
		t.Errorf("after the repair it is stalled since %d", since)
	}
}

func TestBatchesFitThePath(t *testing.T) {
	l := newLiving(t, 3)
	l.pass(wire.Second)
	leader := l.hosts[0]
	for _, c := range [][2]int{{512, 512}, {9000, 1400}, {0, 1400}} {
		leader.core.SetPathBytes(c[0])
		for i := range 100 {
			if err := leader.core.Propose(l.now, fmt.Appendf(nil, "%50d %d", i, c[0])); err != nil {
				t.Fatal(err)
			}
		}
		n, size := leader.core.cut(leader.core.lead.queue.front(100))
		if size += wire.HeaderSize; size > c[1] || size < c[1]-100 {
			t.Errorf("on a path of %d bytes, %d commands take %d", c[0], n, size)
		}
	}
}

func TestOnlyCommandsThatNeedPiecesShareAGSOBatch(t *testing.T) {
	c := newLiving(t, 3).hosts[0].core
	for _, s := range []struct {
		size, want int
	}{{1000, 1}, {3000, 5}} {
		commands := make([][]byte, 20)
		for i := range commands {
			commands[i] = make([]byte, s.size)
		}
		if n, _ := c.cut(commands); n != s.want {
			t.Errorf("%+v: an entry has %d commands", s, n)
		}
	}
}
