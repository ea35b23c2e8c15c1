package main

import (
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/cmd/anode/internal/overview"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/txn/leader"
	"github.com/anodekv/anode/txn/topology"
)

func TestFormatBytes(t *testing.T) {
	for n, want := range map[int64]string{
		0: "0 B", 999: "999 B", 1000: "1.0 kB", 1049: "1.0 kB", 9949: "9.9 kB", 9951: "10 kB", 999_499: "999 kB",
		999_500: "1.0 MB", 24 << 20: "25 MB", 3_700_000_000: "3.7 GB", 1<<63 - 1: "9.2 EB",
	} {
		if got := overview.Bytes(n); got != want {
			t.Errorf("%d: %q, want %q", n, got, want)
		}
	}
}

// The table is in the order of the shards. What to do about a lost shard is printed once.
func TestTable(t *testing.T) {
	replica := func(shard topology.ID, r admin.ReplicaStatus) admin.ReplicaStatus {
		r.Shard = shard
		return r
	}
	lost := admin.ReplicaStatus{Status: "recovering", Lost: true, Leads: true, Decide: "anode recover --shard 1"}
	unresolved := leader.Stats{Recovering: 3, Undecidable: 1} // the latter is one of the three
	nodes := []admin.NodeStatus{
		{Node: "b", Replicas: []admin.ReplicaStatus{replica(1, lost), replica(2, admin.ReplicaStatus{Error: "stopped"})}},
		{Node: "a", Replicas: []admin.ReplicaStatus{
			replica(0, admin.ReplicaStatus{Status: "normal", Leads: true, Serving: true, FeatureLevel: 3, Log: admin.LogStatus{Applied: 7, Last: 9}, Transactions: unresolved}),
			replica(1, lost),
			replica(2, admin.ReplicaStatus{Status: "normal", OtherLayout: []string{"b"}}),
			replica(3, admin.ReplicaStatus{Status: "forming", OtherLayout: []string{"b", "c"}}),
		}},
	}
	zero, three := topology.ID(0), topology.ID(3)
	nodes[1].Problems = []admin.Problem{
		{Cause: admin.CauseNoQuorum, Severity: admin.Failure, Shard: &zero, Text: "no quorum"},
		{Cause: admin.CauseNoQuorum, Severity: admin.Failure, Shard: &three, Text: "no quorum"},
		{Cause: admin.CauseDataLoss, Severity: admin.Failure, Shard: &three, Text: "it has lines of its own"},
		{Cause: "disk", Severity: admin.Warning, Text: "the disk is full"},
	}
	nodes[0].Durability, nodes[1].Durability = "memory", "sync"
	nodes[0].Commit, nodes[1].Commit = "tapir", "log"
	nodes[0].Replicas[0].Requests.Traffic = leader.Traffic{Early: 7, EarlyConflicts: 2, EarlyBusy: 1, Recorded: 5, NotRecorded: 3}
	for i := range nodes[1].Replicas {
		nodes[1].Replicas[i].Journal = admin.JournalStatus{Complete: i != 2, Unsynced: wire.Duration(i) * 500 * wire.Millisecond,
			Checkpoint: time.Date(2026, 1, 2, 10-i, 0, 0, 0, time.UTC)}
	}
	var out strings.Builder
	if err := printStatus(&out, nodes, "text"); err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(out.String(), "\n")
	for i, want := range []string{
		"SHARD NODE STATUS ROLE GENERATION LEVEL VIEW APPLIED BEHIND LOG KEYS DATA SESSIONS UNRESOLVED",
		"0 a normal leader 0 3 0 7 2 0 B 0 0 B 0 3",
		"1 b lost - 0 0 0 0 0 0 B 0 0 B 0 0",
		"1 a lost - 0 0 0 0 0 0 B 0 0 B 0 0",
		"2 b no answer: stopped",
		"2 a normal follower 0 0 0 0 0 0 B 0 0 B 0 0",
	} {
		if got := strings.Join(strings.Fields(lines[i]), " "); got != want {
			t.Errorf("line %d:\n got %s\nwant %s", i, got, want)
		}
	}
	for line, n := range map[string]int{
		"\nnode a: failure: shard 0,3: no quorum\n": 1, "\nnode a: warning: the disk is full\n": 1, "lines of its own": 0,
		"\nnode b: durability memory; no data is on disk\n": 1, "commit: log": 0,
		"\nnode b: commit: tapir\n" +
			"  as leader, replied early to 7 of 10 commits; conflict 2, busy 1, off 0\n  as follower, recorded 5 of 8 commits\n": 1,
		"\nnode a: durability sync; the newest 1.5s are not on disk yet; each shard has a checkpoint since 2026-01-02T07:00:00Z; no complete copy yet of shard 2\n": 1,
	} {
		if strings.Count(out.String(), line) != n {
			t.Errorf("%q does not stand there %d times:\n%s", line, n, out.String())
		}
	}
	for _, other := range []string{"a and b", "a and c"} {
		if strings.Count(out.String(), "the configuration files of nodes "+other+" disagree") != 1 {
			t.Error(out.String())
		}
	}
	if strings.Count(out.String(), "shard 1: data loss: ") != 1 || strings.Count(out.String(), "anode recover --shard 1") != 1 {
		t.Error(out.String())
	}
}
