package server

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/anodekv/anode/shard/backupage"
)

// period is a shard between two reviews, in MB: its data, its writes, and its files.
type period struct{ live, writes, disk int64 }

// earlyCheckpoints returns the periods that end with an early checkpoint.
func earlyCheckpoints(periods []period) (after []int) {
	var l leftovers
	var written uint64
	at := time.Now()
	l.note(at, replicaSize{})
	for i, p := range periods {
		at, written = at.Add(reviewEvery), written+uint64(p.writes*1e6)
		l.note(at, replicaSize{p.live * 1e6, p.live * 1e6, written})
		if l.review(at, func() int64 { return p.disk * 1e6 }) {
			l.beginCheckpoint()
			l.checkpointed()
			after = append(after, i)
		}
	}
	return after
}

func TestWhenLeftoversMakeACheckpointDue(t *testing.T) {
	if wrong := reviewLeftovers(); wrong != "" {
		t.Error(wrong)
	}
}

func reviewLeftovers() string {
	lasts := func(n int, p period) []period { return slices.Repeat([]period{p}, n) }
	for name, c := range map[string]struct {
		periods []period
		want    []int
	}{
		"all is deleted, amid other writes": {append(lasts(1, period{500, 500, 600}), lasts(6, period{0, 5, 600})...), []int{2, 3}},
		"half moves away":                   {append(lasts(1, period{500, 500, 600}), lasts(6, period{250, 0, 600})...), []int{2, 3}},
		"a fifth is deleted":                {append(lasts(1, period{500, 500, 600}), lasts(6, period{400, 0, 600})...), nil},
		"a long delete":                     {[]period{{900, 900, 900}, {500, 5, 900}, {300, 5, 900}, {100, 5, 900}, {100, 5, 900}}, []int{4}},
		"a queue comes to rest":             {[]period{{1, 500, 600}, {0, 50, 600}, {0, 0, 600}, {0, 0, 300}, {0, 0, 2}}, []int{2, 3}},
		"steady overwrites":                 {lasts(6, period{1, 1, 700}), nil},
		"data at rest":                      {lasts(6, period{1000, 0, 6000}), nil},
	} {
		if got := earlyCheckpoints(c.periods); !slices.Equal(got, c.want) {
			return fmt.Sprintf("%s: checkpoints after the periods %v, want %v", name, got, c.want)
		}
	}
	return ""
}

// An empty shard keeps up to 4 MiB of old versions, and 1 MiB of history if nobody watches it.
func TestWhatAnEmptyShardMayTake(t *testing.T) {
	if got := (replicaSize{whole: 5 << 20}).diskAtRest(); got != 35<<20 {
		t.Errorf("%d MiB, and the manual says 35", got>>20)
	}
}

func TestEarlyCheckpointsWaitForBackups(t *testing.T) {
	if wrong := awaitBackups(t); wrong != "" {
		t.Error(wrong)
	}
}

func awaitBackups(t *testing.T) string {
	checkpoint := time.Now().Add(-time.Hour)
	before, after := checkpoint.Add(-time.Minute), checkpoint.Add(time.Minute)
	for _, c := range []struct {
		backups    backupage.Times
		checkpoint time.Time
		lacks      bool
	}{
		{nil, checkpoint, false},
		{backupage.Times{backupage.Once: after}, checkpoint, false},
		{backupage.Times{backupage.Once: before}, time.Time{}, false},
		{backupage.Times{backupage.Once: before}, checkpoint, true},
		{backupage.Times{backupage.Follow: checkpoint.Add(2 * time.Second)}, checkpoint, true},
		{backupage.Times{backupage.Once: before, backupage.Follow: after}, checkpoint, true},
	} {
		dir := t.TempDir()
		for mode, last := range c.backups {
			if err := backupage.Write(dir, mode, "/backup", last); err != nil {
				t.Fatal(err)
			}
		}
		if backupLacks(dir, dir, c.checkpoint) != c.lacks {
			return fmt.Sprintf("wrong for %+v", c)
		}
	}
	dir := t.TempDir()
	if err := errors.Join(backupage.Write(dir, backupage.Once, "/daily", before), backupage.Write(dir, backupage.Once, "/hourly", after)); err != nil {
		t.Fatal(err)
	}
	if !backupLacks(dir, dir, checkpoint) {
		return "an hourly backup hides a daily one"
	}
	return ""
}
