package health

import (
	"fmt"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/admin"
)

func TestProblemsOfDisks(t *testing.T) {
	const second = wire.Second
	for name, c := range map[string]struct {
		journal admin.JournalStatus
		space   Space
		rests   bool
		want    string
	}{
		"one failure":                {journal: admin.JournalStatus{Failing: true, Stalled: second / 10}, want: "[]"},
		"a slow disk":                {journal: admin.JournalStatus{Unsynced: 2 * second}, want: "[warning unsynced]"},
		"only the node log works":    {journal: admin.JournalStatus{Failing: true, Stalled: 2 * second}, want: "[failure disk]"},
		"the journal's files hang":   {journal: admin.JournalStatus{Stalled: 11 * second}, want: "[failure disk]"},
		"a dead disk stores nothing": {journal: admin.JournalStatus{Unsynced: 11 * second}, rests: true, want: "[failure disk]"},
		"little space":               {space: Space{Low: true, Room: 1}, want: "[warning disk_space]"},
		"checkpoints make room":      {space: Space{Low: true, Room: -1, Later: 1}, rests: true, want: "[passing disk_space warning disk_space]"},
		"no space":                   {space: Space{Low: true, Room: -1, Later: -1}, rests: true, want: "[failure disk_space warning disk_space]"},
	} {
		r := Replica{Members: []string{"n1"}, Journal: c.journal, Presence: paxos.Presence{Led: true, Rests: c.rests}}
		r.Status = paxos.Normal
		got := []string{}
		for _, p := range Diagnose(time.Now(), &Node{Durability: "sync", Space: c.space, Replicas: []Replica{r}}) {
			got = append(got, string(p.Severity), string(p.Cause))
		}
		if fmt.Sprint(got) != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestAppliedEntriesAreNoProgressOfADisk(t *testing.T) {
	r := Replica{Journal: admin.JournalStatus{Unsynced: 5 * wire.Second}, Presence: paxos.Presence{Led: true}}
	before := r.Progress(0)
	if r.Applied++; r.Progress(0) != before {
		t.Error("the replica seems to catch up")
	}
}
