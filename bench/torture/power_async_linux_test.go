package torture

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/offload"
	"github.com/anodekv/anode/shard/server"
)

// Environment of the process that runs [transfer]: the client key, and the file in which it counts
// how often it was started.
const (
	transfersVariable = "ANODE_TEST_TRANSFERS"
	startsVariable    = "ANODE_TEST_STARTS"
)

// All machines lose power while clients transfer money between accounts on two shards, with
// durability: async. Each shard loses another part of its last moment, but no money appears or
// vanishes, and no more is lost than the loss window. Every other time the power fails again soon
// after the shards serve.
func TestPowerCutsLoseWholeTransactions(t *testing.T) {
	if key, _ := hex.DecodeString(os.Getenv(transfersVariable)); len(key) > 0 {
		transfer(t, key)
		return
	}
	if os.Getenv("ANODE_BPF_REQUIRED") != "1" {
		t.Skip("make bpf-test does it")
	}
	l := diskLab(t, "a", netns.Config{Durability: server.Async, Offload: offload.On})
	key, err := l.ClientKey()
	if err != nil {
		t.Fatal(err)
	}
	rolledBack, starts := uint64(0), filepath.Join(t.TempDir(), "starts")
	for round := range 6 {
		if err := l.Await(t.Context()); err != nil {
			t.Fatal(err)
		}
		awaitCheckpoints(t, l)
		cmd := l.Command(t.Context(), os.Args[0], "-test.run=^TestPowerCutsLoseWholeTransactions$", "-test.v")
		cmd.Env = append(cmd.Env, transfersVariable+"="+hex.EncodeToString(key),
			startsVariable+"="+starts)
		var out strings.Builder
		cmd.Stdout, cmd.Stderr = &out, &out
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		ended := make(chan error, 1)
		go func() { ended <- cmd.Wait() }()
		var until time.Time
		for until.IsZero() || time.Now().Before(until) {
			select {
			case err := <-ended:
				t.Fatalf("round %d: the clients have ended: %v\n%s", round, err, out.String())
			case <-time.After(10 * time.Millisecond):
			}
			if n, _ := os.ReadFile(starts); until.IsZero() && string(n) == fmt.Sprint(round+1) {
				until = time.Now().Add([]time.Duration{3 * time.Second,
					5 * server.DefaultLossWindow}[round%2])
			}
		}
		rolledBack = 0
		for g := range l.Shards() {
			status, err := l.Status(t.Context(), 0)
			if err != nil {
				t.Fatal(err)
			}
			rolledBack += status.Replicas[g].Transactions.RolledBack
		}
		if err := loseAllPower(t.Context(), l); err != nil {
			t.Fatal(err)
		}
		_ = cmd.Process.Kill()
		if err := <-ended; err == nil {
			t.Fatalf("round %d: the clients have ended in order, and should have been killed", round)
		}
		t.Logf("round %d: %s", round, out.String())
	}
	t.Logf("%d writes were rolled back", rolledBack)
}

// awaitCheckpoints waits until all nodes have a complete copy on disk. After a power loss, a shard
// that fails again before that can lose more than its last moment.
func awaitCheckpoints(t *testing.T, l *netns.Lab) {
	t.Helper()
	deadline := time.Now().Add(restTime)
	for i := range l.Nodes() {
		for complete := false; !complete; wait.Sleep(t.Context(), 20*time.Millisecond) {
			status, err := l.Status(t.Context(), i)
			if err != nil || time.Now().After(deadline) {
				t.Fatalf("node %d has no complete copy on disk: %v", i, err)
			}
			complete = !slices.ContainsFunc(status.Replicas, func(r admin.ReplicaStatus) bool {
				return !r.Journal.Complete
			})
		}
	}
}

// diskLab returns a cluster of three nodes and two shards, whose disks can lose power. cfg may have
// other numbers, or a directory.
func diskLab(t *testing.T, prefix string, cfg netns.Config, tags ...string) *netns.Lab {
	t.Helper()
	cfg.Name, cfg.Replicas, cfg.Shards, cfg.Owned = fmt.Sprint(prefix, os.Getpid()), 3, cmp.Or(cfg.Shards, 2), true
	var err error
	if cfg.Program == "" {
		if cfg.Program, err = netns.Build(t.Context(), t.TempDir(), tags...); err != nil {
			t.Fatal(err)
		}
	}
	if cfg.DataDir == "" {
		if cfg.DataDir, err = makeDisks(cfg.Name, max(cfg.Nodes, cfg.Replicas), diskBytes); err != nil {
			t.Fatal(err)
		}
	}
	t.Cleanup(func() {
		if err := dropDisks(cfg.DataDir); err != nil {
			t.Error(err)
		}
	})
	l, err := netns.Up(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := netns.Down(context.Background(), cfg.Name); err != nil {
			t.Error(err)
		}
	})
	return l
}

// loseAllPower cuts the power of all nodes at once, and starts them again.
func loseAllPower(ctx context.Context, l *netns.Lab) error {
	status, err := l.Status(ctx, 0)
	if err != nil {
		return err
	}
	var killed errgroup.Group
	for i := range l.Nodes() {
		killed.Go(func() error { return errors.Join(cutPower(l.DataDir(i)), l.Kill(ctx, i)) })
	}
	if err := killed.Wait(); err != nil {
		return err
	}
	rings, err := filepath.Glob(filepath.Join(server.RingDir, "anode-"+strings.TrimLeft(status.Bootstrap, "0")+"-*"))
	if err != nil || len(rings) != len(l.Nodes())*l.Shards() {
		return fmt.Errorf("found the rings %q, %w", rings, err)
	}
	err = l.RemovePinned()
	for _, ring := range rings {
		err = errors.Join(err, os.Remove(ring))
	}
	for i := range l.Nodes() {
		err = errors.Join(err, restorePower(l.DataDir(i)), l.Start(i))
	}
	return err
}

// transfer checks the sum of all accounts, and that nothing is lost which an earlier process wrote
// when it began. Then it transfers money until the process is killed.
func transfer(t *testing.T, key []byte) {
	db, err := client.Open(t.Context(), client.Config{Servers: strings.Split(os.Getenv("ANODE_SERVERS"), ","), Key: key})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	accounts := make([]string, 32)
	for i := range accounts {
		accounts[i] = fmt.Sprint("account", i)
	}
	for db.ShardOf(accounts[0]) == db.ShardOf(accounts[1]) { // see checkWindow
		accounts[1] += "x"
	}
	balances := func(ctx context.Context, tx *client.Txn, of ...string) (all []int, sum int, err error) {
		values, err := tx.GetAll(ctx, of...)
		for _, v := range values {
			n, _ := strconv.Atoi(string(v)) // an account without a value has nothing
			all, sum = append(all, n), sum+n
		}
		return all, sum, err
	}
	var found []int
	var sum int
	if err := db.View(t.Context(), func(ctx context.Context, tx *client.Txn) (err error) {
		found, sum, err = balances(ctx, tx, accounts...)
		return err
	}); err != nil || sum != 0 {
		t.Fatalf("all accounts together have %d, %v", sum, err)
	}
	acknowledged := checkWindow(t, os.Getenv(startsVariable)+".acknowledged", found[1])
	countStart(t, db, os.Getenv(startsVariable))
	var all errgroup.Group
	for i := range len(accounts) / 2 {
		from, to := accounts[2*i], accounts[2*i+1]
		all.Go(func() error {
			for balance := found[2*i+1] + 1; ; balance++ {
				began := time.Now()
				if err := db.Update(t.Context(), func(ctx context.Context, tx *client.Txn) error {
					has, _, err := balances(ctx, tx, from, to)
					if err != nil {
						return err
					}
					return errors.Join(tx.Put(ctx, from, fmt.Append(nil, has[0]-1)), tx.Put(ctx, to, fmt.Append(nil, has[1]+1)))
				}); err != nil {
					return err
				}
				if i == 0 {
					fmt.Fprintln(acknowledged, balance, began.UnixNano(), time.Now().UnixNano())
				}
			}
		})
	}
	t.Fatal(all.Wait())
}

// checkWindow compares the balance of an account with the transfers to it that were acknowledged
// before the power loss. They took both shards, so each shard must have stopped them when its disks
// were behind by the loss window. It returns the emptied file for the next transfers: each line has
// the new balance, and when the call began and returned.
func checkWindow(t *testing.T, file string, balance int) *os.File {
	before, _ := os.ReadFile(file)
	var lost, firstReturned, span int64
	for line := range strings.Lines(string(before)) {
		var after, began, returned int64
		if _, err := fmt.Sscan(line, &after, &began, &returned); err != nil || after <= int64(balance) {
			continue
		}
		if lost++; lost == 1 {
			firstReturned = returned
		}
		span = max(0, began-firstReturned)
	}
	t.Logf("%d acknowledged transfers of %v are lost", lost, time.Duration(span))
	if time.Duration(span) > server.DefaultLossWindow {
		t.Fatal("that is more than the loss window")
	}
	f, err := os.Create(file)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// countStart counts this start in some keys on all shards, and then in a file. The keys must have
// the number that the file has from the start before.
func countStart(t *testing.T, db *client.Client, file string) {
	before, _ := os.ReadFile(file)
	n, _ := strconv.Atoi(string(before))
	if err := db.Update(t.Context(), func(ctx context.Context, tx *client.Txn) error {
		for i := range 8 {
			key := fmt.Sprint("starts", i)
			if v, err := tx.Get(ctx, key); err != nil && !errors.Is(err, client.ErrNotFound) ||
				string(v) != string(before) {
				return fmt.Errorf("%s is %q after %d starts: %w", key, v, n, err)
			}
			if err := tx.Put(ctx, key, fmt.Append(nil, n+1)); err != nil {
				return err
			}
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, fmt.Append(nil, n+1), 0o600); err != nil {
		t.Fatal(err)
	}
}
