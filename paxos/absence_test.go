package paxos

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// absenceStories return what is wrong. Each is named after the mutant that it catches.
var absenceStories = map[string]func(*testing.T) string{
	"absence-costs-a-copy": func(t *testing.T) string { return absence(t, 500*lagEntryBytes, false) },
	"absence-only-leader":  func(t *testing.T) string { return absence(t, 500*lagEntryBytes, true) },
	"absence-unbounded":    func(t *testing.T) string { return absence(t, 300*lagEntryBytes, false) },
}

func TestAbsence(t *testing.T) {
	for name, story := range absenceStories {
		if wrong := story(t); wrong != "" {
			t.Errorf("%s: %s", name, wrong)
		}
	}
}

// absence lets a follower miss 50 times the usual log. It must get a snapshot only if that exceeds
// the room, and afterwards all logs must have their usual size.
func absence(t *testing.T, room int, newLeader bool) string {
	const missed = 400
	g := journaledGroup()
	g.load(t, 200*wire.Millisecond, func() {})
	for _, h := range g.hosts {
		h.core.SetKeep(8*entryOverhead, 1<<20)
		h.core.SetAbsenceRoom(room)
	}
	images := g.auditor.images
	g.kill(g.hosts[2])
	g.load(t, missed*5*wire.Millisecond, func() {})
	if newLeader {
		g.kill(g.hosts[0])
	}
	g.start(g.hosts[2])
	for range 100 {
		g.passAll(30 * wire.Millisecond)
		if h := g.hosts[2]; !h.journal.replaced() {
			g.syncJournal(h, len(h.journal.waiting))
		}
	}
	leader, fits := g.serving(), room > missed*lagEntryBytes
	if copied := g.auditor.images > images; copied == fits {
		return fmt.Sprint("a snapshot was sent: ", copied)
	}
	if leader == nil || g.hosts[2].core.log.last() != leader.core.log.last() {
		return fmt.Sprintf("the member has not caught up: %+v", g.hosts[2].core.State())
	}
	if log := &g.hosts[1].core.log; log.delivered-log.base > missed/10 {
		return fmt.Sprintf("%d entries are still kept", log.delivered-log.base)
	}
	return ""
}
