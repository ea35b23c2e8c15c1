//go:build linux

package main_test

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/anodekv/anode/bench/launch"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/cmd/anode/internal/overview"
)

// fleet is a cluster whose nodes come and go. Machine i has the base port 7000 + 100 i.
type fleet struct {
	*processes
	running map[string]*launch.Process
	server  string // that commands and new nodes ask
	starts  int
	more    string // further lines of the configuration files
}

func (f *fleet) address(machine int) string { return fmt.Sprintf("%s:%d", f.host, 7000+100*machine) }

// start starts a node with an empty data directory. The first one bootstraps the cluster.
func (f *fleet) start(name, zone string, machine int) {
	f.t.Helper()
	f.starts++
	file := fmt.Sprintf("node: %s\nzone: %s\nadmin: %s\ndata-dir: %s/data%d\nkey-file: %[4]s/keys\nmemory-limit: 512MiB\noffload: off\n",
		name, zone, f.admin(machine+10), f.dir, f.starts)
	if f.server == "" {
		f.server = f.address(machine)
		file += fmt.Sprintf("cluster: 1\nshards: 4\nreplicas: 1\nnodes: [{name: %s, host: %s, port: %d}]\n", name, f.host, 7000+100*machine)
	} else {
		file += fmt.Sprintf("join: %s\naddress: %s\n", f.server, f.address(machine))
	}
	f.write(name+".yaml", file+f.more)
	f.running[name] = serve(f.t, filepath.Join(f.dir, name+".yaml"))
}

// end sends a signal to a node, unless it is 0, and waits until the node has ended.
func (f *fleet) end(name string, sig syscall.Signal) error {
	f.t.Helper()
	node := f.running[name]
	delete(f.running, name)
	_ = node.Signal(sig) // it may have ended
	select {
	case <-node.Ended:
		if f.t.Failed() {
			f.t.Logf("the log of %s:\n%s", name, node.Log())
		}
	case <-time.After(patience):
		f.t.Fatalf("%s does not end", name)
	}
	return node.Wait()
}

// endAll stops the running nodes.
func (f *fleet) endAll() {
	for name := range f.running {
		_ = f.end(name, syscall.SIGTERM)
	}
}

func (f *fleet) try(line string) (out, errs string, exit int) {
	f.t.Helper()
	return run(f.t, append(strings.Fields(line), "--servers", f.server, "--key-file", filepath.Join(f.dir, "keys"))...)
}

// want runs a command, and checks its exit code and a part of what it prints.
func (f *fleet) want(exit int, text, line string) string {
	f.t.Helper()
	began := time.Now()
	out, errs, got := f.try(line)
	if got != exit || !strings.Contains(out+errs, text) {
		f.t.Fatalf("anode %s: exit code %d, want %d and %q\n%s%s", line, got, exit, text, out, errs)
	}
	f.t.Logf("anode %s: %v", line, time.Since(began).Round(time.Millisecond))
	return out
}

// await waits until `anode status` shows a cluster that ok accepts.
func (f *fleet) await(what string, ok func(*overview.Cluster) bool) {
	f.t.Helper()
	var out string
	defer func() {
		if f.t.Failed() {
			f.t.Log("the last status:", out)
		}
	}()
	await(f.t, what, func() bool {
		out, _, _ = f.try("status -o json")
		var c overview.Cluster
		return json.Unmarshal([]byte(out), &c) == nil && ok(&c)
	})
}

// healthy waits until some nodes are ready, and all shards have a number of members that take part.
// A shard is ok before that, while the latest report of a new member is older than its entry.
func (f *fleet) healthy(nodes, replicas int) {
	f.t.Helper()
	f.await(fmt.Sprintf("%d nodes and %d replicas", nodes, replicas), func(c *overview.Cluster) bool {
		return c.OK && len(c.Nodes) == nodes && !slices.ContainsFunc(c.Shards, func(s overview.Shard) bool {
			absent := slices.ContainsFunc(s.Replicas, func(r overview.Replica) bool { return !r.TakesPart() })
			return s.State != overview.OK || len(s.Replicas) != replicas || s.Change != nil || absent
		})
	})
}

// bank moves money between accounts in all shards. Each teller counts its transfers in a key.
type bank struct {
	db       *client.Client
	tellers  errgroup.Group
	closed   atomic.Bool
	accounts []string
	counted  [3]atomic.Int64
}

const bankBalance = 1000

func (f *fleet) openBank() *bank {
	key, _ := hex.DecodeString(clientHex)
	db, err := client.Open(within(f.t, patience), client.Config{Servers: []string{f.server}, Key: key})
	if err != nil {
		f.t.Fatal(err)
	}
	b := &bank{db: db}
	f.t.Cleanup(func() { b.closed.Store(true); db.Close(); _ = b.tellers.Wait() })
	for i := range 20 {
		b.accounts = append(b.accounts, fmt.Sprint("account", i))
		if err := db.Put(within(f.t, patience), b.accounts[i], []byte(strconv.Itoa(bankBalance))); err != nil {
			f.t.Fatal(err)
		}
	}
	for teller := range b.counted {
		b.tellers.Go(func() error {
			for ; !b.closed.Load(); time.Sleep(2 * time.Millisecond) {
				if err := b.transfer(teller); err != nil {
					return fmt.Errorf("at %s: %w", time.Now().Format(time.StampMilli), err)
				}
				b.counted[teller].Add(1)
			}
			return nil
		})
	}
	return b
}

func number(value []byte) int {
	n, _ := strconv.Atoi(string(value)) // a key that is absent is 0
	return n
}

func (b *bank) transfer(teller int) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	two, amount := rand.Perm(len(b.accounts)), rand.IntN(50)
	keys, changes := []string{b.accounts[two[0]], b.accounts[two[1]], fmt.Sprint("teller", teller)}, []int{-amount, amount, 1}
	return b.db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		values, err := tx.GetAll(ctx, keys...)
		for i := 0; err == nil && i < len(keys); i++ {
			err = tx.Put(ctx, keys[i], []byte(strconv.Itoa(number(values[i])+changes[i])))
		}
		return err
	})
}

// audit ends the transfers. None has failed, each took effect once, and all money is there.
func (b *bank) audit(t *testing.T) {
	b.closed.Store(true)
	if err := b.tellers.Wait(); err != nil {
		t.Fatalf("a transfer has failed: %v", err)
	}
	pairs, err := b.db.Scan(within(t, patience), client.ScanOptions{})
	if err != nil || len(pairs) != len(b.accounts)+len(b.counted) {
		t.Fatalf("%d keys: %v", len(pairs), err)
	}
	sum := 0
	for _, p := range pairs[:len(b.accounts)] {
		sum += number(p.Value)
	}
	if sum != len(b.accounts)*bankBalance {
		t.Errorf("the bank has %d", sum)
	}
	for i, p := range pairs[len(b.accounts):] {
		if want := b.counted[i].Load(); int64(number(p.Value)) != want {
			t.Errorf("teller %d made %d transfers, and %s took effect", i, want, p.Value)
		}
	}
}

// A cluster begins as one node and grows to five. A machine dies and is replaced, and the first
// three retire. The bank knows only the address of the first node, and notices nothing.
func TestSlowMachinesComeAndGo(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	defer f.endAll()
	f.start("n1", "a", 1)
	b := f.openBank()
	for i, zone := range []string{"b", "c", "a", "b"} {
		f.start(fmt.Sprint("n", i+2), zone, i+2)
	}
	f.healthy(5, 1)
	f.want(1, "has its only replica on n1", "node drain n1 --yes")
	f.want(2, "add --yes", "rebalance --replicas 3")
	f.want(0, "copy 16 replicas", "rebalance --replicas 5 --dry-run")
	f.healthy(5, 1)

	// The nodes go on without the command.
	f.want(0, `"complete":false`, "rebalance --replicas 5 --yes --no-wait -o json")
	f.want(0, `"complete":true`, "rebalance --replicas 5 --yes -o json")
	f.healthy(5, 5)
	f.want(0, "the loss of any one zone", "status")

	// n4 dies, and another machine takes its name.
	_ = f.end("n4", syscall.SIGKILL)
	f.start("n4", "a", 7)
	f.healthy(5, 5)
	f.want(1, "5 replicas need 5 nodes", "node remove n1 n2 n3 --yes")
	f.want(0, "will survive only 1 failure", "rebalance --replicas 3 --yes")

	// n3 dies before it can retire, and a new node gets its address.
	_ = f.end("n3", syscall.SIGKILL)
	f.start("n6", "c", 3)
	f.await("n6 is ready", func(c *overview.Cluster) bool {
		return c.Node("n6") != nil && c.Node("n6").Ready && !slices.ContainsFunc(c.Shards, func(s overview.Shard) bool { return !s.Serves() })
	})
	f.want(0, "n1, n2 and n3 are removed", "node remove n1 n2 n3 --yes")
	for _, name := range []string{"n1", "n2"} {
		if err := f.end(name, 0); err != nil {
			t.Errorf("%s was removed, and ends with %v", name, err)
		}
	}
	f.server = f.address(5)
	f.want(0, "n1, n2 and n3 are removed", "node remove n1 n2 n3")
	f.healthy(3, 3)
	f.want(0, f.address(7), "node list")
	b.audit(t)
	f.want(0, "", "rebalance --yes") // without a load, one node has room for all shards
	f.await("one node leads all shards", func(c *overview.Cluster) bool {
		return slices.ContainsFunc(c.Nodes, func(n overview.Node) bool { return n.Leads == len(c.Shards) })
	})
}
