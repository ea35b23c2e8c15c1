//go:build linux

package main_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/anodekv/anode/bench/launch"
	"github.com/anodekv/anode/client"
)

// writeUnevenly leaves a shard idle after a transaction over both shards, and one that has failed
// there. It returns the number of keys that it has added.
func writeUnevenly(t *testing.T, db *client.Client, round int) int {
	ctx := within(t, patience)
	key := func(shard, i int) string {
		return fmt.Sprintf("{%s}%d-%d", []string{keyOf(0), keyOf(1)}[shard], round, i)
	}
	both := func(ctx context.Context, tx *client.Txn) error {
		return errors.Join(tx.PutIfAbsent(ctx, key(0, 0), nil), tx.PutIfAbsent(ctx, key(1, 0), nil))
	}
	succeeds(t, db.Update(ctx, both))
	if err := db.Update(ctx, both); !errors.Is(err, client.ErrConditionFailed) {
		t.Fatal(err)
	}
	const more = 10
	for i := range more {
		succeeds(t, db.Put(ctx, key(1, 1+i), nil))
	}
	return 2 + more
}

// backUpStopped backs up a node of a cluster that does not answer.
func (p *processes) backUpStopped(node int) (into string) {
	into = p.t.TempDir()
	_, errs, _ := run(p.t, "backup", "--config", filepath.Join(p.dir, fmt.Sprint(node, ".yaml")), "--timeout", "100ms", into)
	if !strings.Contains(errs, "the files are saved") {
		p.t.Fatal(errs)
	}
	return into
}

// stopsRestorably writes and stops the cluster. The backups that stop returns must have all keys.
// On a busy machine the time for the last timestamps can run out, so it retries if a node says so
// that should have had a quorum.
func stopsRestorably(t *testing.T, stop func(p *processes, write func()) (backups []string, inTime bool)) {
	for range 10 {
		p := startProcesses(t)
		for i := range p.nodes {
			p.healthy(i)
		}
		db, keys := p.open(), 0
		backups, inTime := stop(p, func() { keys += writeUnevenly(t, db, keys) })
		if !inTime {
			continue
		}
		for i, dir := range backups {
			if has, errs := restorable(t, dir); has != keys {
				t.Errorf("backup %d restores %d keys of %d %s", i, has, keys, errs)
			}
		}
		return
	}
	t.Fatal("no node has had the time for its last timestamps")
}

func hadTime(node *launch.Process) bool {
	return !strings.Contains(node.Log(), "without a last timestamp")
}

func TestSlowNodesThatStopTogetherRestoreAll(t *testing.T) {
	t.Parallel()
	stopsRestorably(t, func(p *processes, write func()) (backups []string, inTime bool) {
		write()
		p.stopAll()
		for i, node := range p.nodes {
			if hadTime(node) {
				backups = append(backups, p.backUpStopped(i))
			}
		}
		return backups, len(backups) > 0
	})
}

// Clients go on while two nodes run.
func TestSlowNodesThatStopInTurnRestoreAll(t *testing.T) {
	t.Parallel()
	stopsRestorably(t, func(p *processes, write func()) ([]string, bool) {
		write()
		succeeds(t, p.nodes[0].End(syscall.SIGTERM))
		write()
		succeeds(t, p.nodes[1].End(syscall.SIGTERM), p.nodes[2].End(syscall.SIGTERM))
		return []string{p.backUpStopped(1), p.backUpStopped(2)}, hadTime(p.nodes[1])
	})
}

// A backup that follows a node ends after the cluster, or before it.
func TestSlowAFollowedStopRestoresAll(t *testing.T) {
	t.Parallel()
	for _, endsFirst := range []bool{false, true} {
		stopsRestorably(t, func(p *processes, write func()) ([]string, bool) {
			into := filepath.Join(p.dir, "backup")
			out, err := os.Create(into + ".log")
			succeeds(t, err)
			defer out.Close()
			says := func(text string) bool {
				said, _ := os.ReadFile(out.Name())
				return strings.Contains(string(said), text)
			}
			follower := daemon(t, out, "backup", "--config", filepath.Join(p.dir, "0.yaml"), "--follow", into)
			await(t, "the backup has begun", func() bool { return says("backed up: 2 of 2 shards") })
			write()
			if endsFirst {
				succeeds(t, follower.End(syscall.SIGTERM))
				p.kill()
				return []string{into}, !says("without a last timestamp")
			}
			succeeds(t, p.nodes[0].End(syscall.SIGTERM), p.nodes[1].Kill(), p.nodes[2].Kill())
			succeeds(t, follower.End(syscall.SIGTERM))
			return []string{into}, hadTime(p.nodes[0])
		})
	}
}
