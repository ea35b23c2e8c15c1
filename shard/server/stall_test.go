package server

import (
	"fmt"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/health"
	"github.com/anodekv/anode/txn/slots"
)

func TestWhatLeadsNowhereIsReported(t *testing.T) {
	if wrong := unreportedStall(t); wrong != "" {
		t.Error(wrong)
	}
}

func unreportedStall(t *testing.T) string {
	var move moveClock
	var waited time.Duration
	for i := range 10 { // attempts that are cancelled, and looks between them
		waited = move.since(time.Unix(int64(i), 0), &slots.Progress{Step: []slots.Step{"", slots.Copying}[i%2], Cancelled: uint64(i / 2)})
	}
	if waited != 9*time.Second {
		return fmt.Sprintf("a move has waited for %v", waited)
	}
	n, long := startLonely(t), time.Now().Add(-health.StallTime)
	n.Stop() // nobody else looks at the problems
	n.Report(notBootstrapped)
	n.stall = health.Stall{}
	n.stall.Observe(long, true, health.Progress{})
	n.entries.task.end(syscall.ENOSPC)
	n.hosted.find(1).checkpoint.steppedAt.Store(&long)
	got := ""
	for _, p := range n.Problems(t.Context()) {
		if p.Cause == admin.CauseBootstrap || p.Cause == admin.CauseDiskRetry {
			got += fmt.Sprintln(p.Cause, p.Severity, p.Shard)
		}
	}
	if got != "founding failure <nil>\ndisk_retry warning <nil>\ndisk_retry warning shard 1\n" {
		return "the problems are: " + got
	}
	return ""
}

func TestFailedCheckpointsPause(t *testing.T) {
	if wrong := hastyCheckpoints(t); wrong != "" {
		t.Error(wrong)
	}
}

func hastyCheckpoints(t *testing.T) (wrong string) {
	synctest.Test(t, func(t *testing.T) {
		var s hosted
		var pauses []time.Duration
		for range 6 {
			began := time.Now()
			s.pauseCheckpoints(t.Context())
			pauses = append(pauses, time.Since(began))
		}
		if got := fmt.Sprint(pauses); got != "[250ms 750ms 1.75s 3.75s 4s 4s]" {
			wrong = "the pauses are " + got
		}
	})
	return wrong
}
