package history

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/redis"
	"github.com/anodekv/anode/shard/local"
	"github.com/anodekv/anode/shard/server"
	goredis "github.com/redis/go-redis/v9"
)

var redisKills = flag.Int("kills", 4, "how often TestSlowHistoryThroughRedis kills one node or all")

// Clients of go-redis use two Redis servers of one cluster, while nodes are killed. The second
// server soon gives up, so that the history shows whether its errors tell the truth.
func TestSlowHistoryThroughRedis(t *testing.T) {
	const nodes, workers, commitsPerStep = 3, 8, 100
	c, err := local.Start(t.Context(), local.Config{Nodes: nodes, Shards: 3, Durability: server.Async, FastCommits: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Stop)
	servers := []*goredis.Client{serveRedis(t, c, time.Minute), serveRedis(t, c, 100*time.Millisecond)}

	var recorded bytes.Buffer
	load := &redisLoad{recorder: NewRecorder(&recorded)}
	running, stop := context.WithCancel(t.Context())
	var all sync.WaitGroup
	defer all.Wait()
	defer stop()
	for i := range workers {
		w := &redisWorker{redisLoad: load, db: servers[i%len(servers)], client: i}
		all.Go(func() {
			for running.Err() == nil {
				w.step(t.Context())
			}
		})
	}
	progress := func() {
		enough := load.commits.Load() + commitsPerStep
		await(t, "commits", func() bool { return load.commits.Load() >= enough })
	}
	for kill := range *redisKills {
		progress()
		if node := kill % (nodes + 1); node < nodes {
			c.Kill(node)
			progress()
		} else {
			c.KillAll()
			before := load.failures.Load()
			await(t, "an error", func() bool { return load.failures.Load() > before })
		}
		restartNodes(t, c, nodes)
	}
	progress()
	stop()
	all.Wait()

	err = load.recorder.Close()
	h, violations, readErr := Read(recorded.Bytes())
	if err != nil || readErr != nil || len(violations) > 0 {
		t.Fatal(err, readErr, violations)
	}
	verdict := check.Transactions(h)
	if t.Logf("%v; %d errors of the cluster", verdict, load.failures.Load()); !verdict.OK {
		t.Fail()
	}
}

func await(t *testing.T, what string, done func() bool) {
	t.Helper()
	for end := time.Now().Add(time.Minute); !done(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("waited a minute for %s", what)
		}
	}
}

func restartNodes(t *testing.T, c *local.Cluster, nodes int) {
	for i := range nodes {
		if c.Node(i) != nil {
			continue
		}
		if err := c.StartNode(t.Context(), i); err != nil {
			t.Fatal(err)
		}
	}
	for i := range nodes {
		await(t, "a recovery", func() bool { return c.Recovered(t.Context(), i) })
	}
}

// serveRedis starts a Redis server, and returns a client that never retries a command.
func serveRedis(t *testing.T, c *local.Cluster, timeout time.Duration) *goredis.Client {
	db, err := client.Open(t.Context(), client.Config{Servers: c.Servers(), Key: c.ClientKey(), ReservedKeys: true})
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error)
	go func() { served <- redis.Serve(t.Context(), l, db, redis.Config{Timeout: timeout}) }()
	rdb := goredis.NewClient(&goredis.Options{Addr: l.Addr().String(), MaxRetries: -1, ReadTimeout: 2 * time.Minute})
	t.Cleanup(func() {
		if err := errors.Join(rdb.Close(), <-served); err != nil {
			t.Error(err)
		}
		_ = db.Close()
	})
	return rdb
}

type redisLoad struct {
	recorder          *Recorder
	commits, failures atomic.Int64
}

// redisWorker is one client of the history.
type redisWorker struct {
	*redisLoad
	db      *goredis.Client
	client  int
	written int
}

// redisOp is a command and its meaning. A read gets its value from the reply.
type redisOp struct {
	check.Op
	args []any
	err  error
}

// op returns a random read or write of a string, a field of a hash, or a list.
func (w *redisWorker) op(write bool) redisOp {
	const commitsPerList = 200 // each read returns the whole list
	w.written++
	value, n := fmt.Sprintf("c%d-%d", w.client, w.written), rand.IntN(4)
	switch rand.IntN(4) {
	case 0:
		hash, field := fmt.Sprint("hash", n/2), fmt.Sprint("field", n%2)
		if write {
			return redisOp{Op: check.Write(hash+field, value), args: []any{"HSET", hash, field, value}}
		}
		return redisOp{Op: check.Read(hash+field, check.Absent), args: []any{"HGET", hash, field}}
	case 1:
		list := fmt.Sprint("list", n, "/", w.commits.Load()/commitsPerList)
		if write {
			return redisOp{Op: check.Append(list, value), args: []any{"RPUSH", list, value}}
		}
		return redisOp{Op: check.Read(list, check.Absent), args: []any{"LRANGE", list, 0, -1}}
	}
	key := fmt.Sprint("string", n)
	if write {
		return redisOp{Op: check.Write(key, value), args: []any{"SET", key, value}}
	}
	return redisOp{Op: check.Read(key, check.Absent), args: []any{"GET", key}}
}

// step runs and records a command, a pipeline, MULTI, WATCH or a script.
func (w *redisWorker) step(ctx context.Context) {
	ops := []redisOp{w.op(rand.IntN(2) == 0), w.op(rand.IntN(2) == 0), w.op(rand.IntN(2) == 0)}
	kind := rand.IntN(6)
	if kind == 0 {
		w.pipeline(ctx, ops)
		return
	}
	record := w.recorder.Begin(w.client)
	var err error
	switch kind {
	case 1:
		err = sendAll(ctx, w.db.TxPipeline(), ops)
	case 2:
		ops[0] = w.op(false)
		err = w.db.Watch(ctx, func(tx *goredis.Tx) error {
			if err := sendAll(ctx, tx.Pipeline(), ops[:1]); err != nil {
				return err
			}
			return sendAll(ctx, tx.TxPipeline(), ops[1:])
		}, ops[0].args[1].(string))
	case 3:
		err = evalAll(ctx, w.db, ops)
	default:
		ops = ops[:1]
		err = sendAll(ctx, w.db.Pipeline(), ops)
	}
	w.end(record, err, ops...)
}

// pipeline records each command as a transaction of another client, because the server may divide a
// pipeline.
func (w *redisWorker) pipeline(ctx context.Context, ops []redisOp) {
	var records []*Record
	for i := range ops {
		records = append(records, w.recorder.Begin(w.client+i*clientsPerProcess))
	}
	_ = sendAll(ctx, w.db.Pipeline(), ops) // each command has its error
	for i, o := range ops {
		w.end(records[i], o.err, o)
	}
}

func (w *redisWorker) end(record *Record, err error, ops ...redisOp) {
	for _, o := range ops {
		if err == nil || o.Kind != check.KindRead {
			record.Op(o.Op)
		}
	}
	record.End(w.outcome(err))
}

func (w *redisWorker) outcome(err error) check.Outcome {
	switch {
	case err == nil:
		w.commits.Add(1)
		return check.Committed
	case errors.Is(err, goredis.TxFailedErr):
		return check.Aborted
	}
	w.failures.Add(1)
	if goredis.HasErrorPrefix(err, "UNAVAILABLE") || goredis.HasErrorPrefix(err, "the script was stopped") {
		return check.Aborted
	}
	if !goredis.HasErrorPrefix(err, "UNKNOWN") {
		w.recorder.Violation("client %d: unexpected error: %v", w.client, err)
	}
	return check.Unknown
}

// sendAll sends commands with one write, and returns the first error.
func sendAll(ctx context.Context, p goredis.Pipeliner, ops []redisOp) (first error) {
	var cmds []*goredis.Cmd
	for _, o := range ops {
		cmds = append(cmds, p.Do(ctx, o.args...))
	}
	_, _ = p.Exec(ctx) // each command has its error
	for i, cmd := range cmds {
		if err := cmd.Err(); err != nil && !errors.Is(err, goredis.Nil) {
			ops[i].err, first = err, cmp.Or(first, err)
		}
		ops[i].setReply(cmd.Val())
	}
	return first
}

// evalAll sends commands as a script.
func evalAll(ctx context.Context, db *goredis.Client, ops []redisOp) error {
	var calls, keys []string
	var args []any
	for _, o := range ops {
		calls = append(calls, fmt.Sprintf("redis.call(unpack(ARGV, %d, %d))", len(args)+1, len(args)+len(o.args)))
		keys, args = append(keys, o.args[1].(string)), append(args, o.args...)
	}
	replies, err := db.Eval(ctx, "return {"+strings.Join(calls, ", ")+"}", keys, args...).Slice()
	for i, reply := range replies {
		ops[i].setReply(reply)
	}
	return err
}

func (o *redisOp) setReply(reply any) {
	// Sprint separates the elements of a list by spaces, as package check does.
	if value := strings.Trim(fmt.Sprint(reply), "[]"); o.Kind == check.KindRead && reply != nil && value != "" {
		o.Value = check.Of(value)
	}
}
