package server_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn/topology"
)

// All nodes stop at once, and start again with everything that was acknowledged.
func TestARestartOfAllNodesLosesNothing(t *testing.T) {
	t.Parallel()
	for _, d := range []server.Durability{server.Async, server.Sync} {
		t.Run(d.String(), func(t *testing.T) {
			top := layOut(3, 2, 3)
			c := newCluster(t, top, bothKeys)
			c.durability = d
			for _, n := range top.Nodes {
				c.start(n.Name)
			}
			db := c.open()
			for round := range 3 {
				var wg sync.WaitGroup
				for i := range 50 {
					wg.Go(func() {
						if err := db.Put(within(t, patience), fmt.Sprint(round, "-", i), []byte(fmt.Sprint(round))); err != nil {
							t.Error(err)
						}
					})
				}
				wg.Wait()
				began := time.Now()
				for _, n := range top.Nodes {
					c.kill(n.Name)
				}
				for _, n := range top.Nodes {
					c.start(n.Name)
				}
				for r := range round + 1 {
					for i := range 50 {
						if v, err := db.Get(within(t, patience), fmt.Sprint(r, "-", i)); err != nil || string(v) != fmt.Sprint(r) {
							t.Fatalf("after restart %d: %q, %v", round, v, err)
						}
					}
				}
				t.Logf("served again after %v", time.Since(began))
			}
		})
	}
}

// Nodes with data on disk are restarted with durability: memory, and later with the first one
// again. What is on disk is old by then. The shard must not take it for the present state.
func TestAnOldJournalIsNotTakenForThePresentState(t *testing.T) {
	t.Parallel()
	top := layOut(3, 1, 3)
	c := newCluster(t, top, bothKeys)
	c.durability = server.Sync
	for _, n := range top.Nodes {
		c.start(n.Name)
	}
	db := c.open()
	put := func(value string) {
		t.Helper()
		if err := db.Put(within(t, patience), "k", []byte(value)); err != nil {
			t.Fatal(err)
		}
	}
	put("old")
	c.durability = server.Memory
	for _, n := range top.Nodes {
		c.stop(n.Name)
		c.start(n.Name)
		c.eventually("the node takes part again", func() bool { s := c.status(n.Name, 0); return s.Normal() })
	}
	put("new")
	c.durability = server.Sync
	for _, n := range top.Nodes {
		c.stop(n.Name)
	}
	for _, n := range top.Nodes {
		c.start(n.Name)
	}
	c.eventually("all say that the data is lost", func() bool {
		for _, n := range top.Nodes {
			if s := c.status(n.Name, 0); s.Normal() {
				t.Fatalf("%s serves data from an old journal", n.Name)
			} else if !s.Lost {
				return false
			}
		}
		return true
	})
}

// All hosts lose power, and again as soon as the shards have acknowledged writes: what was in
// shared memory is gone. The shards go on from the journals, and later restarts find everything.
func TestSlowAPowerCutOfAllHosts(t *testing.T) {
	top := layOut(3, 2, 3)
	c := newCluster(t, top, bothKeys)
	c.durability = server.Async
	startAll := func() {
		for _, n := range top.Nodes {
			c.start(n.Name)
		}
	}
	startAll()
	keys := []string{keyIn(top, 0, "a"), keyIn(top, 1, "b")}
	db := c.open()
	for round := range 4 {
		for _, key := range keys {
			err := db.Put(within(t, patience), key, []byte(fmt.Sprint(round)))
			if errors.Is(err, client.ErrOutcomeUnknown) { // it was retransmitted, and its session has ended
				err = db.Put(within(t, patience), key, []byte(fmt.Sprint(round)))
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		c.onDisk()
		c.killAll(round != 2)
		startAll()
		for _, key := range keys {
			if v, err := c.open().Get(within(t, patience), key); err != nil || string(v) != fmt.Sprint(round) {
				t.Fatalf("round %d: %q, %v", round, v, err)
			}
		}
	}
}

// onDisk waits until no record of a journal waits for the disk.
func (c *cluster) onDisk() {
	c.tb.Helper()
	c.eventually("the disks have all records", func() bool {
		for _, n := range c.topology.Nodes {
			for g := range c.topology.Groups {
				if c.status(n.Name, topology.ID(g)).Journal.Unsynced > 0 {
					return false
				}
			}
		}
		return true
	})
}

// killAll kills all nodes, perhaps with the loss of what was in shared memory.
func (c *cluster) killAll(powerCut bool) {
	c.tb.Helper()
	rings := fmt.Sprintf("%s/anode-%x-*", server.RingDir, c.nodes["n0"].Bootstrap())
	for _, n := range c.topology.Nodes {
		c.kill(n.Name)
	}
	if !powerCut {
		return
	}
	lost, err := filepath.Glob(rings)
	if err != nil || len(lost) != 6 {
		c.tb.Fatalf("%v, %v", lost, err)
	}
	for _, ring := range lost {
		if err := os.Remove(ring); err != nil {
			c.tb.Fatal(err)
		}
	}
}

// All hosts lose power while clients transfer money between two shards, which lose different parts
// of their last moment. No money appears or vanishes.
func TestSlowAPowerCutLosesWholeTransactions(t *testing.T) {
	top := layOut(3, 2, 3)
	c := newCluster(t, top, bothKeys)
	c.durability = server.Async
	const clients, opening = 8, 1000
	var accounts []string
	var rolledBack uint64
	for i := range clients {
		accounts = append(accounts, keyIn(top, 0, fmt.Sprintf("a%d-", i)), keyIn(top, 1, fmt.Sprintf("b%d-", i)))
	}
	balances := func(ctx context.Context, tx *client.Txn, of []string) (all []int, err error) {
		values, err := tx.GetAll(ctx, of...)
		for _, v := range values {
			n, _ := strconv.Atoi(string(v))
			all = append(all, n+opening)
		}
		return all, err
	}
	for round := range 4 {
		for _, n := range top.Nodes {
			c.start(n.Name)
		}
		db, total := c.open(), 0
		err := db.View(within(t, patience), func(ctx context.Context, tx *client.Txn) error {
			all, err := balances(ctx, tx, accounts)
			total = 0
			for _, n := range all {
				total += n
			}
			return err
		})
		if err != nil || total != len(accounts)*opening {
			t.Fatalf("round %d: %d in all accounts, want %d, %v", round, total, len(accounts)*opening, err)
		}
		c.onDisk()
		rolledBack = 0
		for g := range topology.ID(2) {
			rolledBack += c.status("n0", g).Transactions.RolledBack
		}
		run, stop := context.WithTimeout(context.Background(), 700*time.Millisecond)
		var wg sync.WaitGroup
		for i := range clients {
			pair := accounts[2*i : 2*i+2]
			wg.Go(func() {
				for run.Err() == nil {
					_ = db.Update(run, func(ctx context.Context, tx *client.Txn) error {
						all, err := balances(ctx, tx, pair)
						if err != nil {
							return err
						}
						return errors.Join(tx.Put(ctx, pair[0], fmt.Append(nil, all[0]-1-opening)), tx.Put(ctx, pair[1], fmt.Append(nil, all[1]+1-opening)))
					})
				}
			})
		}
		time.Sleep(400 * time.Millisecond)
		c.killAll(true)
		wg.Wait()
		stop()
	}
	t.Logf("%d writes were rolled back", rolledBack)
}
