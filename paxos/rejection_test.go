package paxos

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

func TestARejectedSnapshotIsNotFetchedAtOnce(t *testing.T) {
	if wrong := afterRejections(t); wrong != "" {
		t.Error(wrong)
	}
}

func afterRejections(t *testing.T) string {
	c, asked := copying(t)
	op := c.log.last() + 100
	takes := func() bool {
		body := snapshotBody.Append(nil, &SnapshotChunk{Purpose: Extend, Data: []byte{1}, Last: true})
		handlers[wire.KindSnapshot](c, &Message{Frame: frame(wire.KindSnapshot, c.promised, op, c.log.chosen, body)})
		return len(c.Ready().Stage) > 0
	}
	for n := range 3 {
		if !takes() {
			return "no snapshot is taken after the pause"
		}
		c.Staged(c.now, op, false)
		if at := asked(int(c.cfg.Timing.Election/wire.Millisecond)<<n - 1); len(at) > 0 || takes() {
			return fmt.Sprintf("the copy goes on in pause %d, with requests at %v ms", n, at)
		}
		if len(asked(100)) == 0 {
			return "no request after the pause"
		}
	}
	for _, name := range []string{"a", "b"} {
		c.guests.contacts = append(c.guests.contacts, &contact{name: name, heard: c.now, notice: notice{Source: true, Established: name == "a", Formation: c.formation}})
	}
	for _, want := range []string{"a", "b", "a"} {
		c.xfer.rejected.until = 0
		c.copyChosen(c.pickSource(0))
		if got := c.learning.source; got != want {
			return fmt.Sprintf("a learner copies from %s, not from %s", got, want)
		}
		c.stepChosenSnapshot(&Message{From: want, Frame: frame(wire.KindSnapshot, c.promised, op, 0, nil)}, &SnapshotChunk{Purpose: Learn, Data: []byte{1}, Last: true})
		c.Staged(c.now, op, false)
	}
	return ""
}

func TestALearnerBeginsAgainAtTheLeader(t *testing.T) {
	if wrong := afterALostSnapshot(t); wrong != "" {
		t.Error(wrong)
	}
}

func afterALostSnapshot(t *testing.T) string {
	c, _ := copying(t)
	op := c.log.last() + 100
	for _, name := range []string{"a", "b"} {
		c.guests.contacts = append(c.guests.contacts, &contact{name: name, heard: c.now, notice: notice{Source: true, Established: name == "a", Formation: c.formation}})
	}
	c.copyChosen(c.pickSource(0))
	c.guests.find("a").Established, c.guests.find("b").Established = false, true
	for _, want := range []string{"a", "b"} {
		op++
		c.stepChosenSnapshot(&Message{From: "a", Frame: frame(wire.KindSnapshot, c.promised, op, op, nil)}, &SnapshotChunk{Purpose: Learn, Data: []byte{1}})
		if got := c.pickSource(0).name; got != want {
			return fmt.Sprintf("a learner copies from %s, not from %s", got, want)
		}
	}
	return ""
}
