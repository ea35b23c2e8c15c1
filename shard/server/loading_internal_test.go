package server

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/offload"
	"github.com/anodekv/anode/shard/process"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/topology"
)

func TestTheStopOfANodeInterruptsItsJournals(t *testing.T) {
	n := newNode(Config{DataDir: t.TempDir(), Durability: Sync, Log: slog.New(slog.DiscardHandler)}, nil)
	run, stop := context.WithCancel(t.Context())
	stop()
	if _, _, err := n.journals.open(run, &hosted{}, &paxos.Promise{}, participant.Config{Map: topology.NewMap(1)}, nil); !errors.Is(err, context.Canceled) {
		t.Errorf("the journal is opened: %v", err)
	}
}

func TestRingsThatCannotFitAreRefusedAtOnce(t *testing.T) {
	var shared unix.Statfs_t
	if unix.Statfs(RingDir, &shared) != nil || shared.Blocks == 0 {
		t.Skip("the size of shared memory is not known")
	}
	replicas := make([]*hosted, shared.Blocks*uint64(shared.Bsize)/RingBytes+1)
	for i := range replicas {
		replicas[i] = &hosted{}
	}
	j := journals{cfg: &Config{Durability: Async}, memory: process.NewMemory(0, 1)}
	if err := j.checkRings(1, replicas); !errors.Is(err, unix.ENOSPC) || !strings.Contains(err.Error(), RingDir) {
		t.Errorf("%d rings: %v", len(replicas), err)
	}
}

func TestOnlySmallHostsLoadBeforeOptionalOffloads(t *testing.T) {
	for _, c := range []struct {
		mode       offload.Mode
		processors int
		want       bool
	}{{offload.Auto, 2, true}, {offload.Auto, 64, false}, {offload.On, 2, false}} {
		if got := loadsBeforeOffloads(&Config{Durability: Async, Offload: c.mode}, c.processors); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}
