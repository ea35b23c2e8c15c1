package main

import (
	"cmp"
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gomodule/redigo/redis"
)

// listConns is the number of producers of a list, and that of its consumers.
const listConns = 32

//go:embed bullmq.mjs
var bullMQProgram string

// passBullMQ runs bullmq.mjs with the version of BullMQ that CI tests.
func passBullMQ(ctx context.Context, run queueRun) (time.Duration, error) {
	root, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}", "github.com/anodekv/anode").Output()
	if err != nil {
		return 0, fmt.Errorf("find BullMQ: %w: run this in anode's source tree", err)
	}
	arg, err := json.Marshal(run)
	if err != nil {
		return 0, err
	}
	var stderr strings.Builder
	node := exec.CommandContext(ctx, "node", "--input-type=module", "--eval", bullMQProgram, string(arg))
	node.Dir, node.Stderr = filepath.Join(strings.TrimSpace(string(root)), ".ci", "redis-libraries"), &stderr
	seconds, err := node.Output()
	if err != nil {
		return 0, fmt.Errorf("run Node.js, which needs `npm ci --prefix %s`: %w\n%s", node.Dir, err, &stderr)
	}
	return time.ParseDuration(strings.TrimSpace(string(seconds)) + "s")
}

// passList passes jobs of 100 bytes from LPUSH to BRPOP.
func passList(ctx context.Context, run queueRun) (time.Duration, error) {
	var conns []redis.Conn
	for range 2 * listConns {
		conn, err := redis.DialContext(ctx, "tcp", run.Addr, redis.DialReadTimeout(opTimeout))
		if err != nil {
			return 0, err
		}
		defer conn.Close()
		conns = append(conns, conn)
	}
	if err := run.throughList(ctx, conns, run.Warm); err != nil {
		return 0, err
	}
	began := time.Now()
	err := run.throughList(ctx, conns, run.Jobs)
	return time.Since(began), err
}

// throughList lets half of the connections push jobs, and the others pop them.
func (r queueRun) throughList(ctx context.Context, conns []redis.Conn, jobs int) error {
	arrived := make([]atomic.Bool, jobs)
	push := func(conn redis.Conn, n int64) error {
		_, err := r.write(conn, "LPUSH", r.Name, fmt.Sprintf("%0100d", n))
		return err
	}
	pop := func(conn redis.Conn, _ int64) error {
		reply, err := redis.Strings(r.write(conn, "BRPOP", r.Name, 0))
		if err != nil {
			return err
		}
		if n, err := strconv.Atoi(reply[1]); err != nil || n >= jobs || arrived[n].Swap(true) {
			return fmt.Errorf("job %s was not pushed, or has arrived twice", reply[1])
		}
		return nil
	}
	var loops sync.WaitGroup
	var begun [2]atomic.Int64
	steps, errs := [2]func(redis.Conn, int64) error{push, pop}, make([]error, len(conns))
	for i, conn := range conns {
		loops.Go(func() {
			for n := begun[i%2].Add(1); n <= int64(jobs) && errs[i] == nil; n = begun[i%2].Add(1) {
				errs[i] = cmp.Or(steps[i%2](conn, n-1), ctx.Err())
			}
		})
	}
	loops.Wait()
	return cmp.Or(errs...)
}

// write returns the reply of a command when that is replicated.
func (r queueRun) write(conn redis.Conn, name string, args ...any) (any, error) {
	_ = conn.Send(name, args...) // Do reports the error
	if r.Wait {
		_ = conn.Send("WAIT", 1, 0)
	}
	replies, err := redis.Values(conn.Do(""))
	if err != nil {
		return nil, err
	}
	for _, reply := range replies {
		if err, failed := reply.(redis.Error); failed {
			return nil, err
		}
	}
	return replies[0], nil
}
