package main

import (
	"testing"
	"time"

	"github.com/anodekv/anode/cmd/anode/internal/backup"
)

// In ten idle minutes a backup writes two timestamps, and then one in two minutes. A write gets two
// at once, because only the second one shows that all logs have passed the first.
func TestAnIdleClusterGetsFewTimestamps(t *testing.T) {
	var stamps timestamps
	now := time.Unix(1e9, 0)
	report := &backup.Report{Changed: now}
	count := func(period time.Duration) (written int) {
		for end := now.Add(period); now.Before(end); now = now.Add(timestampEvery) {
			if stamps.idle = stamps.cover(report); stamps.due(now) {
				stamps.add(now, now)
				report.Saved = stamps.shown
				written++
			}
		}
		return written
	}
	if n := count(10 * time.Minute); n != 6 {
		t.Errorf("%d timestamps in ten idle minutes", n)
	}
	report.Changed = now
	if n := count(2 * timestampEvery); n != 2 || !stamps.cover(report) {
		t.Errorf("%d timestamps after a write", n)
	}
	report.Saved = stamps.shown.Add(-1)
	if stamps.cover(report) {
		t.Error("the backup rests although it lacks the outcome of a transaction")
	}
}

func TestOnlyAMissedGoalIsAStall(t *testing.T) {
	var p progress
	at := time.Unix(1e9, 0)
	later := at.Add(time.Hour)
	if p.stalled(at, at, at) || p.stalled(at, at, later) {
		t.Error("an idle backup counts as stalled")
	}
	if p.stalled(at, later, later.Add(silence)) {
		t.Error("it gets no time for a new timestamp")
	}
	if !p.stalled(at, later, later.Add(2*silence)) {
		t.Error("a stall is not noticed")
	}
}
