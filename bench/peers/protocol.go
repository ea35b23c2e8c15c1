package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/spf13/cobra"
)

// protocolLoad is what each connection sends at once. key returns a random key with a prefix.
type protocolLoad struct {
	name   string
	ops    int
	writes bool
	send   func(send func(string, ...any), key func(string) string)
}

var protocolValue = strings.Repeat("v", 100)

func sendSet(send func(string, ...any), key func(string) string) {
	send("SET", key("s"), protocolValue)
}
func sendGet(send func(string, ...any), key func(string) string) { send("GET", key("s")) }

var protocolLoads = []protocolLoad{
	{"set", 1, true, sendSet},
	{"get", 1, false, sendGet},
	{"incr-one", 1, true, func(send func(string, ...any), _ func(string) string) { send("INCR", "counter") }},
	{"incr", 1, true, func(send func(string, ...any), key func(string) string) { send("INCR", key("n")) }},
	{"multi", 1, true, func(send func(string, ...any), key func(string) string) {
		send("MULTI")
		send("INCR", key("n"))
		send("INCR", key("n"))
		send("EXEC")
	}},
	{"set-16", 16, true, sendSet},
	{"get-16", 16, false, sendGet},
}

// protocolServer is an address that serves the Redis protocol, and all processes behind it.
type protocolServer struct {
	addr      string
	processes []*process
	wait      bool // writes need WAIT to be replicated
}

// protocolComparison compares `anode redis` with Redis, with the same client for both.
type protocolComparison struct {
	anode              anodeOptions
	loads              []string
	conns, pairs, keys int
	length             time.Duration
}

func protocolCommand() *cobra.Command {
	var c protocolComparison
	cmd := &cobra.Command{
		Use:   "redis-protocol",
		Short: "Compare anode's Redis server with Redis: throughput, and CPU of the servers",
		Long: `Compare three nodes and 'anode redis' with a Redis primary and two replicas, in
alternating runs. Writes to Redis are followed by WAIT 1, in the same packet.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return c.run(cmd.Context(), cmd.OutOrStdout()) },
	}
	var names []string
	for _, l := range protocolLoads {
		names = append(names, l.name)
	}
	f := cmd.Flags()
	f.StringSliceVar(&c.loads, "workloads", names, "what the connections send")
	f.IntVar(&c.conns, "clients", 64, "connections, each in a closed loop")
	f.IntVar(&c.pairs, "pairs", 5, "pairs of runs for each workload")
	f.IntVar(&c.keys, "keys", 100_000, "different keys, each of 16 bytes")
	f.DurationVar(&c.length, "for", time.Second, "length of a run")
	f.IntVar(&c.anode.shards, "anode-shards", 1, "shards of anode")
	f.IntVar(&c.anode.port, "anode-port", anodePort, "first port of anode's nodes")
	f.StringVar(&c.anode.program, "anode-program", "", "path of the anode binary; it is built from this tree if none is given")
	f.StringArrayVar(&c.anode.extra, "anode-config", nil, "further lines of anode's configuration file")
	return cmd
}

func (c *protocolComparison) run(ctx context.Context, w io.Writer) error {
	if c.conns < 1 || c.pairs < 1 || c.keys < 1 || c.length <= 0 {
		return errors.New("--clients, --pairs, --keys and --for must be positive")
	}
	var loads []protocolLoad
	for _, name := range c.loads {
		i := slices.IndexFunc(protocolLoads, func(l protocolLoad) bool { return l.name == name })
		if i < 0 {
			return fmt.Errorf("there is no workload %q", name)
		}
		loads = append(loads, protocolLoads[i])
	}
	ours, theirs := newAnodeSystem(c.anode), &redisSystem{parent: memoryDir()}
	defer ours.Stop()
	defer theirs.Stop()
	addr, err := ours.startWithRedis(ctx)
	if err == nil {
		err = theirs.Start(ctx)
	}
	if err != nil {
		return err
	}
	servers := [2]protocolServer{{addr, ours.nodes, false}, {theirs.primary, theirs.nodes, true}}
	for _, s := range servers {
		if err := c.fill(ctx, s.addr); err != nil {
			return err
		}
	}
	fmt.Fprint(w, "| workload | anode ops/s | Redis ops/s | ratio | anode µs/op | Redis µs/op | ratio |\n|---|---|---|---|---|---|---|\n")
	for _, l := range loads {
		var rates, costs [2][]float64
		for n := range 2 * c.pairs {
			i := (n + n/2) % 2 // every second pair is swapped
			rate, cost, err := c.measure(ctx, servers[i], l)
			if err != nil {
				return fmt.Errorf("%s at %s: %w", l.name, servers[i].addr, err)
			}
			rates[i], costs[i] = append(rates[i], rate), append(costs[i], cost)
		}
		fmt.Fprintf(w, "| %s | %s | %s |\n", l.name, pairColumns(rates, 0), pairColumns(costs, 1))
	}
	return nil
}

// pairColumns returns the medians of two series, and the median and range of their ratios.
func pairColumns(series [2][]float64, decimals int) string {
	var ratios []float64
	for i, x := range series[0] {
		ratios = append(ratios, x/series[1][i])
	}
	return fmt.Sprintf("%.*f | %.*f | %.2f (%.2f-%.2f)", decimals, median(series[0]), decimals, median(series[1]),
		median(ratios), slices.Min(ratios), slices.Max(ratios))
}

// startWithRedis starts the cluster and `anode redis`, and returns the address of that.
func (s *anodeSystem) startWithRedis(ctx context.Context) (string, error) {
	if err := s.Start(ctx); err != nil {
		return "", err
	}
	urls, err := freeURLs(1)
	if err != nil {
		return "", err
	}
	addr := strings.TrimPrefix(urls[0], "http://")
	p, err := startProcess("anode redis", s.program, "redis", "--listen", addr, "--servers", strings.Join(s.servers(), ","))
	if err != nil {
		return "", err
	}
	s.nodes = append(s.nodes, p)
	for began := time.Now(); ; time.Sleep(20 * time.Millisecond) {
		conn, err := redis.DialContext(ctx, "tcp", addr)
		if err == nil {
			return addr, conn.Close()
		}
		if ctx.Err() != nil || time.Since(began) > redisStartTimeout {
			return "", fmt.Errorf("wait for anode redis: %w; the end of its output: %s", err, &p.stderr)
		}
	}
}

func protocolKey(prefix string, n int) string { return prefix + strconv.Itoa(1e14+n) }

func (c *protocolComparison) fill(ctx context.Context, addr string) error {
	conn, err := redis.DialContext(ctx, "tcp", addr, redis.DialReadTimeout(opTimeout))
	if err != nil {
		return err
	}
	defer conn.Close()
	for n := 0; n < c.keys && err == nil; {
		var args []any
		for ; n < c.keys && len(args) < 1000; n++ {
			args = append(args, protocolKey("s", n), protocolValue)
		}
		_, err = conn.Do("MSET", args...)
	}
	return err
}

// measure returns the operations per second of one run, and the servers' CPU for each, in µs.
func (c *protocolComparison) measure(ctx context.Context, s protocolServer, l protocolLoad) (rate, cost float64, err error) {
	ctx, cancel := context.WithCancel(ctx)
	var ops atomic.Int64
	var wg sync.WaitGroup
	errs := make([]error, c.conns)
	for i := range errs {
		wg.Go(func() { errs[i] = c.loop(ctx, s, l, &ops) })
	}
	time.Sleep(c.length / 10)
	cpuBefore, errBefore := cpuOf(s.processes)
	began, opsBefore := time.Now(), ops.Load()
	time.Sleep(c.length)
	took, n := time.Since(began), float64(ops.Load()-opsBefore)
	cpu, err := cpuOf(s.processes)
	err = cmp.Or(errBefore, err, ctx.Err())
	cancel()
	wg.Wait()
	return n / took.Seconds(), float64((cpu - cpuBefore).Microseconds()) / n, cmp.Or(err, cmp.Or(errs...))
}

// loop is one connection. Any error reply ends it.
func (c *protocolComparison) loop(ctx context.Context, s protocolServer, l protocolLoad, ops *atomic.Int64) error {
	conn, err := redis.Dial("tcp", s.addr, redis.DialReadTimeout(opTimeout))
	if err != nil {
		return err
	}
	defer conn.Close()
	send := func(name string, args ...any) { _ = conn.Send(name, args...) } // Do reports the error
	key := func(prefix string) string { return protocolKey(prefix, rand.IntN(c.keys)) }
	for ctx.Err() == nil {
		for range l.ops {
			l.send(send, key)
		}
		if l.writes && s.wait {
			send("WAIT", 1, 0)
		}
		replies, err := redis.Values(conn.Do(""))
		if err != nil {
			return err
		}
		for _, reply := range replies {
			if _, failed := reply.(redis.Error); failed || reply == nil {
				return fmt.Errorf("the reply is %v", reply)
			}
		}
		ops.Add(int64(l.ops))
	}
	return nil
}

// cpuOf returns the user and system time of processes, without that of their children.
func cpuOf(processes []*process) (sum time.Duration, err error) {
	const tick, userField = 10 * time.Millisecond, 11 // counted after the program's name
	for _, p := range processes {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.cmd.Process.Pid))
		if err != nil {
			return 0, fmt.Errorf("read the CPU time of %s: %w", p.name, err)
		}
		text := string(stat)
		for _, field := range strings.Fields(text[strings.LastIndexByte(text, ')')+1:])[userField:][:2] {
			ticks, err := strconv.Atoi(field)
			if err != nil {
				return 0, err
			}
			sum += time.Duration(ticks) * tick
		}
	}
	return sum, nil
}
