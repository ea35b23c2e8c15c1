package client_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/client/link"
	"github.com/anodekv/anode/internal/txn/turn"
	"github.com/anodekv/anode/txn"
)

// reminderCase has the reads of a slow transaction, and the shards that must keep tombstones.
type reminderCase struct {
	name, mutant string
	want         []int
	read         func(s *scene, tx *client.Txn)
}

// firstReminder is the time within which a reminder follows a read. It is no multiple of the loop's
// sleeps, because the order of events at one moment is open.
const firstReminder = 1750 * time.Millisecond

type endlessMemory struct{}

func (endlessMemory) Add(int) error { return nil }

var reminderCases = []reminderCase{
	{"an absent key and a present one", "all-shards-reminded", []int{1}, func(s *scene, tx *client.Txn) {
		s.set(s.ctx, s.keyAt(0, "k"))
		valuesOf(s.ctx, tx, s.keyAt(0, "k"), s.keyAt(1, "k"))
	}},
	{"absent keys in two steps", "later-shard-unreminded", []int{0, 2}, func(s *scene, tx *client.Txn) {
		valuesOf(s.ctx, tx, s.keyAt(0, "k"))
		valuesOf(s.ctx, tx, s.keyAt(2, "k"))
	}},
	{"many steps, which park the loop", "parked-loop-reminds-late", []int{1}, func(s *scene, tx *client.Txn) {
		for i := range 20 {
			valuesOf(s.ctx, tx, s.keyAt(1, fmt.Sprintf("k%d.", i)))
			synctest.Wait()
		}
	}},
	{"a fork of a transaction that has ended", "fork-unreminded", []int{2}, func(s *scene, _ *client.Txn) {
		origin := s.db.Begin()
		valuesOf(s.ctx, origin, s.keyAt(2, "k"))
		origin.Fork()
		origin.Rollback()
	}},
	{"a fork that was dropped long ago", "fork-never-forgotten", nil, func(s *scene, _ *client.Txn) {
		expect(s.update(func(ctx context.Context, origin *client.Txn) error {
			valuesOf(ctx, origin, s.keyAt(2, "k"))
			origin.Fork()
			return nil
		}) == nil)
		time.Sleep(31 * time.Second)
	}},
	{"a range", "range-unreminded", []int{0, 1, 2}, func(s *scene, tx *client.Txn) {
		expect(scanPrefix(s.ctx, tx, "k") == nil)
	}},
	{"a range in one shard", "range-reminds-all", []int{1}, func(s *scene, tx *client.Txn) {
		expect(scanPrefix(s.ctx, tx, "{"+s.keyAt(1, "k")+"}") == nil)
	}},
	{"a range that was prefetched", "first-page-unreminded", []int{2}, func(s *scene, tx *client.Txn) {
		prefix := "{" + s.keyAt(2, "k") + "}"
		expect(link.Txn(tx).PrefetchPages(s.ctx, []link.Scan{{Prefix: prefix}}, txn.MaxReplyBytes) == nil)
		expect(scanPrefix(s.ctx, tx, prefix) == nil)
	}},
	{"a key that a shard has counted", "counted-key-unreminded", []int{1}, func(s *scene, tx *client.Txn) {
		const size = 1 << 19
		for i := range txn.MaxReplyBytes/size + 1 { // after that it reads no more values
			key := s.keyAt(0, fmt.Sprintf("large%d.", i))
			expect(s.db.Put(s.ctx, key, make([]byte, size)) == nil)
			valuesOf(s.ctx, tx, key)
		}
		_, err := link.Txn(tx).Exist(s.ctx, []string{s.keyAt(1, "k")})
		expect(err == nil)
	}},
	{"a read of the past", "past-reminds-few", []int{0, 1, 2}, func(s *scene, _ *client.Txn) {
		s.set(s.ctx, s.keyAt(0, "k"), s.keyAt(1, "k"), s.keyAt(2, "k"))
		time.Sleep(time.Second)
		go func() {
			_ = s.db.View(s.ctx, func(ctx context.Context, past *client.Txn) error {
				valuesOf(ctx, past, s.keyAt(1, "k"))
				time.Sleep(firstReminder - time.Millisecond)
				return nil
			}, client.Staleness(time.Millisecond))
		}()
	}},
	{"a key that is absent in a page", "read-ahead-unreminded", []int{0, 1}, func(s *scene, tx *client.Txn) {
		link.Txn(tx).SetMeter(endlessMemory{})
		for i := range 1100 { // after that it reads ahead
			valuesOf(s.ctx, tx, s.keyAt(0, fmt.Sprintf("k%04d.", i)))
		}
		valuesOf(s.ctx, tx, s.keyAt(1, "k"))
	}},
}

func (c reminderCase) wrong(t *testing.T) (wrong string) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t, 3)
		s := &scene{fake: f, ctx: t.Context(), db: f.open(), rival: f.open()}
		var reminders []func() []txn.ReadRequest
		must(t, s.update(func(_ context.Context, tx *client.Txn) error {
			c.read(s, tx)
			for g := range 3 {
				reminders = append(reminders, s.requests(g, turn.KeepVersions))
			}
			time.Sleep(firstReminder)
			return nil
		}))
		var got []int
		for g, seen := range reminders {
			if len(seen()) > 0 {
				got = append(got, g)
			}
		}
		if !slices.Equal(got, c.want) {
			wrong = fmt.Sprintf("after %s the shards %v are reminded, want %v", c.name, got, c.want)
		}
	})
	return wrong
}

func TestOnlyShardsWithNeededTombstonesAreReminded(t *testing.T) {
	for _, c := range reminderCases {
		if wrong := c.wrong(t); wrong != "" {
			t.Error(wrong)
		}
	}
}
