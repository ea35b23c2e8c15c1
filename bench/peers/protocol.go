package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/spf13/cobra"

	"github.com/anodekv/anode/bench/launch"
	"github.com/anodekv/anode/bench/runner"
	"github.com/anodekv/anode/bench/runner/rounds"
)

// protocolServer is an address that serves the Redis protocol, and all processes behind it.
type protocolServer struct {
	name      string
	addr      string
	processes []*launch.Process
	wait      bool // writes need WAIT to be replicated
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
