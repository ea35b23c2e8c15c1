//go:build compat && linux

package compat

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/anodekv/anode/client"
)

// A new client merges the transactions of its callers. A watch of the old build shows each as a
// commit of its own, with the same stamp as a new one, and resumes between two of them.
func TestOldWatchShowsMergedTransactionsApart(t *testing.T) {
	eachRelease(t, basic, func(t *testing.T, _ release, old, now build) {
		c := newCluster(t, 4)
		c.startAll(now)
		c.awaitNewestLevel()
		db := c.open()
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		var after client.Stamp
		var want []client.Commit
		for len(want) == 0 {
			after, want = c.mergedCommits(ctx, db)
		}
		for from := range min(len(want), 3) {
			out := c.run(old, "watch", "m/", "--after", after.String(), "--limit", strconv.Itoa(len(want)-from), "-o", "json")
			for i, line := range strings.Split(strings.TrimSpace(out), "\n") {
				var got struct {
					Stamp   client.Stamp
					Changes []struct{ Key string }
				}
				c.must(json.Unmarshal([]byte(line), &got))
				w := want[from+i]
				if got.Stamp.Compare(w.Stamp) != 0 || len(got.Changes) != 2 || got.Changes[1].Key != w.Changes[1].Key {
					t.Fatalf("after %v the old build shows %s, want %+v", after, line, w)
				}
			}
			after = want[from].Stamp
		}
	})
}

// mergedCommits lets many callers write two keys of two shards. It returns the commits from the
// first merged transaction on, and the stamp before them. There are none if nothing was merged.
func (c *cluster) mergedCommits(ctx context.Context, db *client.Client) (after client.Stamp, commits []client.Commit) {
	const callers = 32
	other := 0
	for db.ShardOf(fmt.Sprintf("{%d}", other)) == db.ShardOf("{0}") {
		other++
	}
	after, err := db.Stamp(ctx)
	c.must(err)
	var all sync.WaitGroup
	errs := make([]error, callers)
	for i := range callers {
		all.Go(func() {
			errs[i] = db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
				return errors.Join(tx.Put(ctx, fmt.Sprintf("m/{0}%d", i), nil), tx.Put(ctx, fmt.Sprintf("m/{%d}%d", other, i), nil))
			})
		})
	}
	all.Wait()
	c.must(errors.Join(errs...))
	for commit, err := range db.Watch(ctx, client.WatchOptions{Prefix: "m/", After: after}) {
		if c.must(err); len(commit.Changes) != 2 {
			c.t.Fatalf("a watch shows %+v", commit)
		}
		if commits = append(commits, commit); len(commits) == callers {
			break
		}
	}
	// Transactions with the same participants hardly ever have one time, unless they are merged.
	for len(commits) > 1 && !commits[0].Stamp.Time().Equal(commits[1].Stamp.Time()) {
		after, commits = commits[0].Stamp, commits[1:]
	}
	if len(commits) == 1 {
		return after, nil
	}
	return after, commits
}
