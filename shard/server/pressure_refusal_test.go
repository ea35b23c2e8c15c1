package server

import (
	"errors"
	"fmt"
	"testing"

	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/journal"
)

type pressing struct{}

func (pressing) Pressure() (hurry, pause bool) { return true, true }

func checkpointAfterRefusal() string {
	j, records := pressedJournal{checkpointOf: pressing{}}, &paxos.JournalRecords{Entries: []paxos.Entry{{Op: 1}}}
	refusal := j.Append(records)
	j.checkpointOf = nil
	if _, err := j.BeginCheckpoint(0, records); !errors.Is(refusal, journal.ErrFull) || !errors.Is(err, journal.ErrFull) {
		return fmt.Sprintf("the entries: %v; the next checkpoint: %v", refusal, err)
	}
	return ""
}

func TestNoCheckpointOvertakesRefusedEntries(t *testing.T) {
	if wrong := checkpointAfterRefusal(); wrong != "" {
		t.Error(wrong)
	}
}
