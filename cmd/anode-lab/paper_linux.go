package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/bench/electrode"
	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/bench/torture"
	"github.com/anodekv/anode/bpf"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/offload"
	"github.com/anodekv/anode/shard/server"
)

// paperRun has the flags of anode-lab paper.
type paperRun struct {
	cfg  netns.Config
	plan electrode.Plan
	dir  string
	plot string // the program that draws
	// defaults replaces the clusters of the paper by one with the default settings.
	defaults bool
}

func paperCommand() *cobra.Command {
	var p paperRun
	cmd := &cobra.Command{
		Use:   "paper [DIR]",
		Short: "Measure and draw the figures of the paper on Electrode",
		Long: `Measure what the paper on Electrode (NSDI 2023) shows, and draw it: load and latency of 3, 5 and 7
replicas with offloads and without, the gain of each offload alone, the CPU time per operation of
the machine and of the leader alone, and transactions on 4 shards. Each log entry has one command,
and nothing is written to a disk, as in the paper.

With --defaults, measure only the load and latency of a cluster with default settings, but 4 shards
of 3 replicas, with batches and encryption, and with its data in DIR, which should be on a disk.

The command creates DIR (the default is "paper") with index.html, which needs no other file, with an
SVG and a PNG of each figure, and with runs.csv. Each run is written when it ends. If the command is
interrupted, it draws what it has measured.

By default it takes about ten minutes. Run it on an idle machine. The command needs root, ip, Go and
the source tree.`,
		Example: "  anode-lab paper\n  anode-lab paper --runs 1 --for 200ms /tmp/paper     # a quick look: half a minute",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			p.dir = "paper"
			if len(args) > 0 {
				p.dir = args[0]
			}
			if err := p.check(); err != nil {
				return err
			}
			// The program that draws is built first, because its module may have to be downloaded.
			return withBuild(cmd.Context(), "bench/peers/plot", &p.plot, func(ctx context.Context) error { return p.run(ctx, cmd.OutOrStdout()) })
		},
	}
	f := cmd.Flags()
	f.IntVar(&p.plan.Runs, "runs", 5, "number of runs of each point")
	f.DurationVar(&p.plan.For, "for", 1500*time.Millisecond, "duration of each run")
	f.BoolVar(&p.defaults, "defaults", false, "measure a cluster with the default settings")
	f.StringVar(&p.cfg.Name, "name", "paper", "name of the clusters")
	f.StringVar(&p.cfg.Program, "program", "",
		"path of the anode binary; the default is to build it from this tree")
	return cmd
}

// check finds what would fail after minutes.
func (p *paperRun) check() error {
	if p.plan.Runs < 1 || p.plan.For < 100*time.Millisecond {
		return errors.New("--runs must be at least 1, and --for at least 100ms")
	}
	if _, err := os.Stat(filepath.Join(p.dir, electrode.File)); err == nil {
		return fmt.Errorf("%s has an earlier measurement: remove it, or choose another directory", p.dir)
	}
	return canOffload()
}

// canOffload returns why this process cannot make a lab with offloads, or nil.
func canOffload() error {
	if os.Geteuid() != 0 {
		return netns.ErrPrivileges
	}
	if err := bpf.Probe(); err != nil {
		return fmt.Errorf("this machine cannot run the offloads: %w", err)
	}
	return nil
}

func (p *paperRun) run(ctx context.Context, out io.Writer) error {
	if err := os.MkdirAll(p.dir, 0o755); err != nil {
		return err
	}
	name := filepath.Join(p.dir, electrode.File)
	file, err := os.Create(name)
	if err != nil {
		return err
	}
	defer file.Close()
	if err := electrode.WriteHeader(file); err != nil {
		return err
	}
	empty, _ := file.Seek(0, io.SeekCurrent)
	measured := withProgram(ctx, &p.cfg.Program, func(ctx context.Context) error { return p.measure(ctx, file) })
	if ctx.Err() != nil {
		measured = errors.New("interrupted: the figures show only what was measured until then")
	}
	if end, _ := file.Seek(0, io.SeekCurrent); end == empty {
		return errors.Join(measured, os.Remove(name))
	}
	draw := exec.CommandContext(context.WithoutCancel(ctx), p.plot, p.dir)
	draw.Stdout, draw.Stderr = out, os.Stderr
	return errors.Join(measured, draw.Run())
}

// measure measures one cluster after another, each in a process in the clients' namespace.
func (p *paperRun) measure(ctx context.Context, file *os.File) (err error) {
	if p.plan.Setting, err = setting(ctx, p.cfg.Program); err != nil {
		return err
	}
	p.cfg.Owned, p.cfg.Offload, p.cfg.BatchCommands, p.plan.Lab = true, offload.On, 1, p.cfg.Name
	clusters := electrode.Clusters()
	if p.defaults {
		clusters = []electrode.Cluster{electrode.DefaultCluster()}
		p.cfg.BatchCommands, p.cfg.Durability, p.cfg.Encryption = 0, server.Async, wire.EncryptionRequired
		var data string
		if data, err = os.MkdirTemp(p.dir, "data-"); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(data)) }()
		if p.cfg.DataDir, err = filepath.Abs(data); err != nil {
			return err
		}
	}
	for _, p.plan.Cluster = range clusters {
		p.cfg.Replicas, p.cfg.Shards = p.plan.Replicas, p.plan.Shards
		cfg := p.cfg
		if p.plan.Leader {
			prepareIsolation(&cfg)
		}
		if err := measureCluster(ctx, cfg, paperClients, &p.plan, file); err != nil {
			return err
		}
	}
	return nil
}

// setting describes a measurement that begins now.
func setting(ctx context.Context, program string) (electrode.Setting, error) {
	machine, err := torture.Machine()
	if err != nil {
		return electrode.Setting{}, err
	}
	version, err := torture.Version(ctx, program)
	return electrode.Setting{Date: time.Now().Format(time.DateOnly), Version: version, Machine: cpuModel() + machine}, err
}

// cpuModel returns the name of the CPU and a comma, or nothing where the kernel does not tell it.
func cpuModel() string {
	info, _ := os.ReadFile("/proc/cpuinfo")
	for line := range strings.Lines(string(info)) {
		if name, value, _ := strings.Cut(line, ":"); strings.TrimSpace(name) == "model name" {
			return strings.TrimSpace(value) + ", "
		}
	}
	return ""
}
