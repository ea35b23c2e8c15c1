package client_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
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

// prefetchAt fetches the first page of a range in one shard, and returns its prefix.
func (s *scene) prefetchAt(g int, tx *client.Txn) string {
	prefix := "{" + s.keyAt(g, "k") + "}"
	expect(extra.Of(tx).PrefetchPages(s.ctx, []extra.Query{{Scan: client.ScanOptions{Prefix: prefix}}}, txn.MaxReplyBytes) == nil)
	return prefix
}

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
		loop := s.db.Controls()
		for i, undisturbed := 0, false; !undisturbed; i++ {
			time.Sleep(time.Millisecond)
			valuesOf(s.ctx, tx, s.keyAt(1, fmt.Sprintf("k%d.", i)))
			synctest.Wait()
			// Its sleep of a second has begun before this read.
			undisturbed = loop.Parked() && loop.Sleeps(900*time.Millisecond) && !loop.Sleeps(999*time.Millisecond)
		}
	}},
	{"a transaction that may go on from old versions", "begin-keeps-no-versions", []int{0, 1, 2}, func(s *scene, _ *client.Txn) {
		s.set(s.ctx, s.keyAt(0, "k"))
		valuesOf(s.ctx, s.db.Begin(), s.keyAt(0, "k"))
	}},
	{"a fork of a transaction that has ended", "fork-unreminded", []int{2}, func(s *scene, _ *client.Txn) {
		origin := s.db.Begin()
		extra.Of(origin).SetUnobserved()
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
	{"a fork of a transaction that was forgotten", "forgotten-reader-uncounted", []int{2}, func(s *scene, _ *client.Txn) {
		origin := s.db.Begin()
		extra.Of(origin).SetUnobserved()
		valuesOf(s.ctx, origin, s.keyAt(2, "k"))
		time.Sleep(33 * time.Second)
		valuesOf(s.ctx, origin, s.keyAt(2, "l"))
		origin.Fork().Rollback()
	}},
	{"a range", "range-unreminded", []int{0, 1, 2}, func(s *scene, tx *client.Txn) {
		expect(scanPrefix(s.ctx, tx, "k") == nil)
	}},
	{"a range in one shard", "range-reminds-all", []int{1}, func(s *scene, tx *client.Txn) {
		expect(scanPrefix(s.ctx, tx, "{"+s.keyAt(1, "k")+"}") == nil)
	}},
	{"a range that was prefetched", "first-page-unreminded", []int{2}, func(s *scene, tx *client.Txn) {
		expect(scanPrefix(s.ctx, tx, s.prefetchAt(2, tx)) == nil)
	}},
	{"a range that a fork has prefetched", "fork-shares-pages", []int{0, 2}, func(s *scene, tx *client.Txn) {
		s.prefetchAt(0, tx)
		fork := tx.Fork()
		defer fork.Rollback()
		expect(scanPrefix(s.ctx, tx, s.prefetchAt(2, fork)) == nil)
	}},
	{"a key that a shard has counted", "counted-key-unreminded", []int{1}, func(s *scene, tx *client.Txn) {
		const size = 1 << 19
		for i := range txn.MaxReplyBytes/size + 1 { // after that it reads no more values
			key := s.keyAt(0, fmt.Sprintf("large%d.", i))
			expect(s.db.Put(s.ctx, key, make([]byte, size)) == nil)
			valuesOf(s.ctx, tx, key)
		}
		_, err := extra.Of(tx).Exist(s.ctx, []string{s.keyAt(1, "k")})
		expect(err == nil)
	}},
	{"a read of the past", "past-reminds-few", []int{0, 1, 2}, func(s *scene, _ *client.Txn) {
		time.Sleep(time.Second) // so that there is a past
		go func() {
			_ = s.db.View(s.ctx, func(ctx context.Context, past *client.Txn) error {
				valuesOf(ctx, past, s.keyAt(1, "k"))
				<-s.ctx.Done()
				return nil
			}, client.Staleness(time.Millisecond))
		}()
	}},
	{"a held moment without a read", "held-moment-unreminded", []int{0, 1, 2}, func(s *scene, _ *client.Txn) {
		held, runs := make(chan struct{}), 0
		go func() {
			_ = s.db.Update(s.ctx, func(ctx context.Context, tx *client.Txn) error {
				runs++
				if runs == 3 {
					close(held)
					<-s.ctx.Done()
					return s.ctx.Err()
				}
				valuesOf(ctx, tx, "k")
				s.set(ctx, "k")
				return nil
			})
		}()
		<-held
	}},
	{"a page that was read ahead", "read-ahead-unreminded", []int{0, 1}, func(s *scene, tx *client.Txn) {
		s.set(s.ctx, s.keyAt(1, "k"))
		extra.Of(tx).SetMeter(endlessMemory{})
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
		var got []int
		must(t, s.update(func(_ context.Context, tx *client.Txn) error {
			c.read(s, tx)
			for g := range 3 {
				reminders = append(reminders, s.requests(g, txn.PurposeKeepVersions))
			}
			time.Sleep(firstReminder)
			for g, seen := range reminders { // before the commit, whose iteration can send one, too
				if len(seen()) > 0 {
					got = append(got, g)
				}
			}
			return nil
		}))
		if !slices.Equal(got, c.want) {
			wrong = fmt.Sprintf("after %s the shards %v are reminded, want %v", c.name, got, c.want)
		}
	})
	return wrong
}

func TestOnlyShardsWithNeededTombstonesAreReminded(t *testing.T) {
	t.Parallel()
	for _, c := range reminderCases {
		if wrong := c.wrong(t); wrong != "" {
			t.Error(wrong)
		}
	}
}
