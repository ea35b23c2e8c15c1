package client_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wire"
)

// swapsCommits lets one caller write to two shards in turn, whose clocks differ by much more than a
// round trip.
func swapsCommits(t *testing.T) (wrong string) {
	synctest.Test(t, func(t *testing.T) {
		const commits = 40
		d := newDistantAt(t, 2, 3, time.Millisecond, sites{ahead: map[wire.ShardID]time.Duration{0: 20 * time.Millisecond}})
		db, ctx := d.open(), within(t, patience)
		before, err := db.Stamp(ctx)
		d.must(err)
		for i := range commits {
			d.must(db.Put(ctx, d.keyAt(i%2, fmt.Sprint("k", i, "/")), []byte{byte(i)}))
		}
		if fast, _ := db.EarlyCommits(); fast < commits {
			wrong = fmt.Sprintf("only %d commits took one round trip", fast)
		}
		next := 0
		for commit, err := range db.Watch(ctx, client.WatchOptions{Prefix: "k", After: before}) {
			d.must(err)
			if got := int(commit.Changes[0].Value[0]); got != next {
				wrong = fmt.Sprintf("commit %d comes in place of %d", got, next)
			}
			if next++; next == commits {
				break
			}
		}
	})
	return wrong
}

func TestAWatchKeepsTheOrderOfAClient(t *testing.T) {
	if wrong := swapsCommits(t); wrong != "" {
		t.Error(wrong)
	}
}
