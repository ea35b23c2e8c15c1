package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/spf13/cobra"

	"github.com/anodekv/anode/bench/launch"
	"github.com/anodekv/anode/bench/runner"
	"github.com/anodekv/anode/bench/runner/rounds"
	"github.com/anodekv/anode/bench/workload"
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
	name      string
	addr      string
	processes []*launch.Process
	wait      bool // writes need WAIT to be replicated
}

// protocolComparison compares `anode redis` with Redis, with the same client for both.
type protocolComparison struct {
	anode              launch.Cluster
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
alternating runs. Writes to Redis are followed by WAIT 1, in the same packet, and anode has
durability: async. Standard error shows each run, with its steal time.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.run(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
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
	protocolFlags(cmd, &c.anode)
	return cmd
}

func protocolFlags(cmd *cobra.Command, anode *launch.Cluster) {
	f := cmd.Flags()
	f.IntVar(&anode.Shards, "anode-shards", 1, "shards of anode")
	f.IntVar(&anode.Port, "anode-port", launch.DefaultPort, "first port of anode's nodes")
	f.StringVar(&anode.Program, "anode-program", "", "path of the anode binary; it is built from this tree if none is given")
	f.StringArrayVar(&anode.Extra, "anode-config", nil, "further lines of anode's configuration file")
}

// startProtocolServers starts anode and Redis. Call stop also after an error.
func startProtocolServers(ctx context.Context, anode launch.Cluster) (servers []*protocolServer, stop func(), err error) {
	anode.Parent = memoryDir()
	if !slices.ContainsFunc(anode.Extra, func(line string) bool { return strings.HasPrefix(line, "durability:") }) {
		anode.Durability = "async" // Redis waits for no disk either
	}
	ours, theirs := newAnodeSystem(anode, 0), newRedisSystem(memoryDir(), 0)
	addr, err := ours.startWithRedis(ctx)
	if err == nil {
		err = theirs.Start(ctx)
	}
	servers = []*protocolServer{{"anode", addr, ours.Processes, false}, {"redis", theirs.primary, theirs.Processes, true}}
	return servers, func() { theirs.Stop(); ours.Stop() }, err
}

func (c *protocolComparison) run(ctx context.Context, w, progress io.Writer) error {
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
	servers, stop, err := startProtocolServers(ctx, c.anode)
	defer stop()
	if err != nil {
		return err
	}
	for _, s := range servers {
		if err := c.fill(ctx, s.addr); err != nil {
			return err
		}
	}
	fmt.Fprint(w, "| workload | anode ops/s | Redis ops/s | ratio | anode µs/op | Redis µs/op | ratio |\n|---|---|---|---|---|---|---|\n")
	for _, l := range loads {
		runs, err := rounds.Run(rounds.Plan{Rounds: c.pairs}, func(s *protocolServer) (*runner.Report, error) {
			r, err := c.measure(ctx, s, l)
			if err != nil {
				return nil, fmt.Errorf("%s at %s: %w", l.name, s.addr, err)
			}
			return r, printRun(progress, s.name, r)
		}, servers)
		if err != nil {
			return err
		}
		a, b := runs[servers[0]], runs[servers[1]]
		fmt.Fprintf(w, "| %s | %s | %s |\n", l.name, pairColumns(rounds.Ops, a, b, 0), pairColumns(rounds.CPU, a, b, 1))
	}
	return nil
}

// pairColumns returns the medians of two series, and the median and range of their ratios.
func pairColumns(f rounds.Figure, a, b []*runner.Report, decimals int) string {
	ratio := f.Ratios(a, b)
	return fmt.Sprintf("%.*f | %.*f | %.2f (%.2f-%.2f)", decimals, f.Of(a).Median, decimals, f.Of(b).Median,
		ratio.Median, ratio.Min, ratio.Max)
}

// startWithRedis starts the cluster and `anode redis`, and returns the address of that.
func (s *anodeSystem) startWithRedis(ctx context.Context) (string, error) {
	if err := s.Start(ctx); err != nil {
		return "", err
	}
	addrs, err := freeAddrs(1)
	if err != nil {
		return "", err
	}
	addr := addrs[0]
	if err := s.Spawn("anode redis", s.Program, "redis", "--listen", addr, "--servers", strings.Join(s.Servers(), ",")); err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	return addr, await(ctx, "anode redis", s.Processes[nodes], func(ctx context.Context) error {
		conn, err := redis.DialContext(ctx, "tcp", addr)
		if err != nil {
			return err
		}
		return conn.Close()
	})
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

// measure runs a load. In its report each command of a pipeline is an operation, and the CPU time
// is that of the servers.
func (c *protocolComparison) measure(ctx context.Context, s *protocolServer, l protocolLoad) (*runner.Report, error) {
	run := &protocolRun{protocolServer: s, load: l, keys: c.keys}
	loops := load{workload: workload.Config{Name: "get", Keys: 10}, length: c.length, warm: c.length / 10}
	before, errBefore := cpuOf(s.processes)
	r, err := loops.run(ctx, run, c.conns)
	after, errAfter := cpuOf(s.processes)
	if err := cmp.Or(err, errBefore, errAfter); err != nil {
		return nil, err
	}
	r.Workload, r.OpsPerSecond = l.name, r.OpsPerSecond*float64(l.ops)
	r.CPUMicrosPerOp = float64((after - before).Microseconds()) / float64(run.ops.Load()) // both include the warm-up
	return r, nil
}

// protocolRun is a server under a load.
type protocolRun struct {
	*protocolServer
	load protocolLoad
	keys int
	ops  atomic.Int64
}

func (r *protocolRun) Name() string { return r.name }

func (r *protocolRun) Client(ctx context.Context) (client, error) {
	conn, err := redis.DialContext(ctx, "tcp", r.addr, redis.DialReadTimeout(opTimeout))
	return client{protocolConn{r, conn}, conn}, err
}

// protocolConn is one connection of a run.
type protocolConn struct {
	*protocolRun
	redis.Conn
}

// Do sends the commands of the load in place of the operation. Any error reply is a failure.
func (c protocolConn) Do(context.Context, *workload.Op) runner.Outcome {
	send := func(name string, args ...any) { _ = c.Send(name, args...) } // Do reports the error
	key := func(prefix string) string { return protocolKey(prefix, rand.IntN(c.keys)) }
	for range c.load.ops {
		c.load.send(send, key)
	}
	if c.load.writes && c.wait {
		send("WAIT", 1, 0)
	}
	replies, err := redis.Values(c.Conn.Do(""))
	for _, reply := range replies {
		if _, failed := reply.(redis.Error); failed || reply == nil {
			err = fmt.Errorf("the reply is %v", reply)
		}
	}
	c.ops.Add(int64(c.load.ops))
	return runner.Outcome{Err: err}
}

// cpuOf returns the user and system time of processes, without that of their children.
func cpuOf(processes []*launch.Process) (sum time.Duration, err error) {
	const tick, userField = 10 * time.Millisecond, 11 // counted after the program's name
	for _, p := range processes {
		stat, err := launch.Stat(p.PID())
		if err != nil {
			return 0, p.Explain(fmt.Errorf("read the CPU time of a server: %w", err))
		}
		for _, field := range stat[userField:][:2] {
			ticks, err := strconv.Atoi(field)
			if err != nil {
				return 0, err
			}
			sum += time.Duration(ticks) * tick
		}
	}
	return sum, nil
}
