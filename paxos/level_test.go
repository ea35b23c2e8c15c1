package paxos

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
)

// A leader learns the newest level that all members know. The level of a member that restarts, or
// is away, does not count.
func TestCommonLevel(t *testing.T) {
	if wrong := commonLevelIsWrong(t); wrong != "" {
		t.Error(wrong)
	}
}

func commonLevelIsWrong(t *testing.T) string {
	g := quietGroup(t, 3, DefaultLimits())
	leader := g.hosts[0].core
	for i, c := range []struct {
		known [3]wire.Level
		want  wire.Level
	}{{[3]wire.Level{1, 1, 1}, 1}, {[3]wire.Level{2, 2, 1}, 1}, {[3]wire.Level{1, 2, 2}, 1}, {[3]wire.Level{3, 2, 3}, 2}} {
		for r, h := range g.hosts {
			h.core.cfg.Levels = Levels{Known: c.known[r], Allowed: 9}
		}
		g.passAll(50 * wire.Millisecond)
		if got := leader.CommonLevel(); got != c.want {
			return fmt.Sprintf("case %d: the common level is %d", i, got)
		}
	}
	g.hosts[1].core.cfg.Levels.Allowed = 1
	g.passAll(50 * wire.Millisecond)
	if got := leader.CommonLevel(); got != 1 || g.hosts[1].core.CommonLevel() != 0 {
		return fmt.Sprintf("a member allows level 1: the common level is %d", got)
	}
	g.hosts[1].core.cfg.Levels.Allowed = 9
	g.passAll(50 * wire.Millisecond)

	g.crash(g.hosts[2])
	g.start(g.hosts[2]) // with a version that knows no level
	for range 20 {
		g.passAll(5 * wire.Millisecond)
		if leader.vector[2] == g.hosts[2].disk.Incarnation && leader.CommonLevel() != 0 {
			return "the level of an earlier incarnation counts"
		}
	}
	g.hosts[2].core.cfg.Levels = Levels{Known: 2, Allowed: 2}
	g.passAll(50 * wire.Millisecond)
	if got := leader.CommonLevel(); got != 2 {
		return fmt.Sprintf("all are back: the common level is %d", got)
	}
	g.crash(g.hosts[2])
	g.passAll(200 * wire.Millisecond)
	if got := leader.CommonLevel(); got != 0 {
		return fmt.Sprintf("a member is away: the common level is %d", got)
	}
	return ""
}

// A group reaches the oldest level at which it serves without a member that is old or dead. It goes
// no further without that member, and nowhere without a majority.
func TestAMajorityRaisesToTheFloor(t *testing.T) {
	const old, next = feature.Oldest - 1, feature.Oldest + 1
	for _, c := range []struct {
		known [3]wire.Level
		dead  bool // the last one
		want  wire.Level
	}{
		{[3]wire.Level{next, next, next}, false, next},
		{[3]wire.Level{next, next, next}, true, feature.Oldest},
		{[3]wire.Level{next, next, old}, false, feature.Oldest},
		{[3]wire.Level{next, old, old}, false, old},
		{[3]wire.Level{next, old, old}, true, 0},
	} {
		g := quietGroup(t, 3, DefaultLimits())
		for r, h := range g.hosts {
			h.core.cfg.Levels = Levels{Known: c.known[r], Allowed: c.known[r]}
		}
		if c.dead {
			g.crash(g.hosts[2])
		}
		g.passAll(200 * wire.Millisecond)
		if got := g.hosts[0].core.CommonLevel(); got != c.want {
			t.Errorf("%+v: the group may rise to level %d", c, got)
		}
	}
}

// A replica that does not know the level of its group stays out.
func TestUnknownLevel(t *testing.T) {
	if wrong := entersUnknownLevel(t); wrong != "" {
		t.Error(wrong)
	}
}

func entersUnknownLevel(t *testing.T) string {
	g := quietGroup(t, 3, DefaultLimits())
	for _, h := range g.hosts {
		h.core.cfg.Levels = Levels{Known: 2, Allowed: 2}
		h.core.SetLevel(2)
	}
	h := g.hosts[2]
	g.crash(h)
	g.start(h)
	for range 100 {
		h.core.cfg.Levels = Levels{Known: 1, Allowed: 1}
		g.passAll(5 * wire.Millisecond)
		if s := h.core.State(); s.Status != Recovering {
			return fmt.Sprintf("it is %v", s.Status)
		}
	}
	if s := h.core.State(); s.UnknownLevel != 2 || h.core.Ignored()[IgnoredUnknownLevel] == 0 {
		return fmt.Sprintf("it does not say why it stays out: %+v", s)
	}
	g.crash(h)
	g.start(h)
	h.core.cfg.Levels = Levels{Known: 2, Allowed: 2}
	g.passAll(wire.Second)
	if s := h.core.State(); s.Status != Normal || s.UnknownLevel != 0 {
		return fmt.Sprintf("it knows the level, and is %v", s.Status)
	}
	return ""
}
