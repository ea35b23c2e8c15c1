package server_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/redis"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/topology"
)

// storedGeneration returns the generation of shard 0 in the metadata of a node, or -1.
func storedGeneration(c *cluster, name string) int {
	b, _ := os.ReadFile(filepath.Join(c.dir, name, "directory"))
	if f, err := metadata.Decode(b); err == nil && f.Metadata.Shard(0).Served {
		return int(f.Metadata.Shard(0).Epoch.Generation())
	}
	return -1
}

// beginAgain stops all nodes, moves their data directories away, and starts a new cluster.
func (c *cluster) beginAgain(nodes, shards int) {
	c.each(c.namesBut(), c.stop)
	c.each(c.namesBut(), func(name string) { c.moveDir(name, name+".old") })
	c.topology.Nodes, c.topology.Map = c.topology.Nodes[:nodes], topology.NewMap(uint32(shards))
	c.topology.Groups = topology.Place(c.topology.Nodes, shards, min(nodes, 3))
	c.startAll()
}

// putBack restarts a node with the data directory that it had before beginAgain.
func (c *cluster) putBack(name string) {
	c.stop(name)
	c.emptyDir(name)
	c.moveDir(name+".old", name)
	c.start(name)
}

func withAndWithoutKeys(t *testing.T, test func(*testing.T, wire.Keys)) {
	t.Parallel()
	for name, keys := range map[string]wire.Keys{"keys": bothKeys, "no keys": {}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, keys)
		})
	}
}

// A cluster is started without its volumes, which then come back node by node.
func TestSlowTwoBootstrapsNeverMix(t *testing.T) {
	withAndWithoutKeys(t, func(t *testing.T, keys wire.Keys) {
		c := newBriskCluster(t, layOut(3, 2, 3), keys, server.Sync)
		c.startAll()
		ctx := within(t, patience)
		write := func(prefix string, n int) *client.Client {
			db := c.open()
			for i := range n {
				c.must(db.Put(ctx, fmt.Sprint(prefix, i), nil))
			}
			return db
		}
		write("real", 4).Close()
		c.beginAgain(3, 2)
		db := write("stray", 20)

		c.putBack("n2")
		c.eventually("all nodes name n2, and nothing else", func() bool {
			for _, name := range c.namesBut() {
				all := c.nodes[name].Problems(ctx)
				named := slices.ContainsFunc(all, func(p admin.Problem) bool { return strings.Contains(p.Text, "n2 differs from the majority") })
				wrong := slices.ContainsFunc(all, func(p admin.Problem) bool { return p.Cause == admin.CauseWrongKey || p.Cause == admin.CauseSilent })
				if !named || wrong || admin.Ready(all) != (name != "n2") {
					return false
				}
			}
			return true
		})
		c.eventually("n0 rejects the replica of n2", func() bool { return c.status("n0", 0).Counters.BadFrames[transport.RejectMAC] > 0 })
		c.must(errors.Join(db.Ping(ctx), db.Put(ctx, "stray", nil)))
		cfg := client.Config{Servers: c.servers()[2:]}
		if !keys.Open() {
			cfg.Key = clientKey[:]
		}
		c.eventually("n2 sends clients away", func() bool {
			db, err := client.Open(within(t, time.Second), cfg)
			if err == nil {
				db.Close()
			}
			return err != nil && strings.Contains(err.Error(), "another founding")
		})

		for _, name := range []string{"n1", "n0"} {
			c.putBack(name)
			var found []string
			pairs, err := c.openWhenSettled().Scan(ctx, client.ScanOptions{})
			c.must(err)
			for _, pair := range pairs {
				found = append(found, pair.Key)
			}
			if !slices.Equal(found, []string{"real0", "real1", "real2", "real3"}) {
				t.Fatalf("after %s the cluster has %q", name, found)
			}
		}
	})
}

// openWhenSettled opens a client of the bootstrap of n2, which has the majority.
func (c *cluster) openWhenSettled() *client.Client {
	c.eventually("n0 is of the majority, or knows that it is not", func() bool {
		same := c.nodes["n0"].Bootstrap() == c.nodes["n2"].Bootstrap()
		return same && len(c.problemsOf("n2", admin.CauseOtherBootstrap)) == 0 || !same && len(c.problemsOf("n0", admin.CauseOtherBootstrap)) == 2
	})
	return c.open()
}

// A node with an empty data directory joins the majority, whoever answers first.
func TestSlowAnEmptyNodeJoinsTheMajority(t *testing.T) {
	t.Parallel()
	c := newBriskCluster(t, layOut(5, 1, 3), bothKeys, server.Memory)
	bootstrapped := func() bool {
		return !slices.ContainsFunc(c.namesBut(), func(name string) bool { return c.nodes[name].Bootstrap() == 0 })
	}
	c.startAll()
	c.eventually("the cluster is founded", bootstrapped)
	c.beginAgain(5, 1)
	c.eventually("the cluster is founded again", bootstrapped)
	c.putBack("n0")
	for range 10 {
		c.stop("n4")
		c.emptyDir("n4")
		c.start("n4")
		if c.eventually("n4 has a number", bootstrapped); c.nodes["n4"].Bootstrap() != c.nodes["n1"].Bootstrap() {
			t.Fatal("n4 has joined n0")
		}
	}
}

// lastError runs a watch until it has yielded once. It returns the error with which it will end.
func lastError(commits iter.Seq2[client.Commit, error]) <-chan error {
	began, ended := make(chan struct{}), make(chan error, 1)
	once := sync.OnceFunc(func() { close(began) })
	go func() {
		for _, err := range commits {
			if once(); err != nil {
				ended <- err
			}
		}
	}()
	<-began
	return ended
}

func TestSlowClientsEndWithTheirBootstrap(t *testing.T) {
	t.Parallel()
	for name, next := range map[string]struct{ nodes, shards int }{"same layout": {3, 2}, "more shards": {3, 3}, "fewer nodes": {1, 1}} {
		t.Run(name, func(t *testing.T) {
			withAndWithoutKeys(t, func(t *testing.T, keys wire.Keys) {
				c := newBriskCluster(t, layOut(3, 2, 3), keys, server.Memory)
				c.startAll()
				ctx, watcher, writer, idle := within(t, patience), c.open(), c.open(), c.open()
				stamp, err := watcher.Stamp(ctx)
				c.must(errors.Join(err, writer.Put(ctx, "w/a", nil)))
				watched := lastError(watcher.Watch(ctx, client.WatchOptions{After: stamp}))
				followed := lastError(watcher.Follow(ctx, client.WatchOptions{}))
				err = writer.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
					if _, err := tx.Get(ctx, "w/a"); err != nil {
						return err
					}
					c.beginAgain(next.nodes, next.shards)
					return tx.Put(ctx, "w/b", nil)
				})
				_, read := idle.Get(ctx, "w/a")
				ended := <-watched
				for what, err := range map[string]error{"commit": err, "get": read, "watch": ended, "follow": <-followed,
					"a later put": writer.Put(ctx, "w/c", nil), "ping": watcher.Ping(ctx)} {
					if !errors.Is(err, client.ErrRefounded) || !errors.Is(err, client.ErrClosed) && !errors.Is(err, client.ErrOutcomeUnknown) {
						t.Errorf("%s: %v", what, err)
					}
				}
				if !errors.Is(ended, client.ErrTooOld) {
					t.Errorf("watch: %v", ended)
				}
				db, err := writer.Reopen(ctx)
				c.must(err)
				defer db.Close()
				if n, err := db.Count(ctx, ""); n != 0 || err != nil || int(db.Shards()) != next.shards {
					t.Errorf("the new cluster has %d keys in %d shards: %v", n, db.Shards(), err)
				}
			})
		})
	}
}

// An idle Redis server closes its connections, and serves the new layout.
func TestSlowARedisServerFollowsANewBootstrap(t *testing.T) {
	t.Parallel()
	c := newBriskCluster(t, layOut(3, 2, 3), wire.Keys{}, server.Memory)
	c.startAll()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	db, err := client.Open(ctx, client.Config{Servers: c.servers(), ReservedKeys: true})
	c.must(err)
	defer db.Close()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	c.must(err)
	served := make(chan error, 1)
	go func() { served <- redis.Serve(ctx, l, db, redis.Config{Timeout: patience}) }()
	setAll := func() *bufio.Reader {
		sock, err := net.Dial("tcp", l.Addr().String())
		c.must(err)
		t.Cleanup(func() { sock.Close() })
		c.must(sock.SetDeadline(time.Now().Add(patience)))
		in := bufio.NewReader(sock)
		for i := range 12 {
			fmt.Fprintf(sock, "SET key%d v\r\n", i)
			if reply, err := in.ReadString('\n'); reply != "+OK\r\n" {
				t.Fatalf("%q, %v", reply, err)
			}
		}
		return in
	}
	in := setAll()
	c.beginAgain(3, 3)
	if _, err := in.ReadByte(); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("the connection stays open: %v", err)
	}
	setAll()
	cancel()
	c.must(<-served)
}

// logLines collects a log.
type logLines struct {
	mu  sync.Mutex
	all []string
}

func (l *logLines) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = append(l.all, string(b))
	return len(b), nil
}

func (l *logLines) count(text, dir string) (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, line := range l.all {
		if strings.Contains(line, text) && strings.Contains(line, dir) {
			n++
		}
	}
	return n
}

func TestSlowTheLogSaysThatAClusterWasBootstrapped(t *testing.T) {
	t.Parallel()
	c, log := newBriskCluster(t, layOut(3, 1, 3), bothKeys, server.Memory), &logLines{}
	here, err := os.Getwd()
	c.must(err)
	start := func(name string) {
		cfg := c.config(name)
		cfg.Log = slog.New(slog.NewTextHandler(log, nil))
		cfg.DataDir, err = filepath.Rel(here, cfg.DataDir)
		c.must(err)
		c.nodes[name], err = server.Start(t.Context(), cfg)
		c.must(err)
	}
	c.each(c.namesBut(), start)
	c.each(c.namesBut(), c.recovered)
	for _, name := range []string{"n0", "n1"} {
		if c.stop(name); name == "n0" {
			c.emptyDir(name)
		}
		start(name)
		c.recovered(name)
	}
	for name, joins := range map[string]int{"n0": 1, "n1": 0, "n2": 0} {
		dir := "data_dir=" + filepath.Join(c.dir, name)
		if log.count("a new cluster was founded", dir) != 1 || log.count("joins the cluster", dir) != joins {
			t.Errorf("%s: %s", name, log.all)
		}
	}
}
