package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/anodekv/anode/bench/launch"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wait"
)

const (
	soakWorkers = 16
	// soakAllowance is the memory that a server may use beyond twice the live data: for the log,
	// buffers and the runtime.
	soakAllowance = 64 << 20
	soakSample    = 10 * time.Second
	// soakShortest is the minimum duration for a check of growth.
	soakShortest = soakLooks * soakSample
)

// soak overwrites keys and watches the resources of the servers.
type soak struct {
	launch.Cluster
	length           time.Duration
	keys, valueBytes int
	rate             int
	writes           atomic.Int64
	// looks has the samples of each server.
	looks [launch.Nodes][]holding
}

func soakCommand() *cobra.Command {
	s := &soak{Cluster: launch.Cluster{Shards: 1, Admin: true}}
	cmd := &cobra.Command{
		Use:   "soak",
		Short: "Check a cluster for leaks of memory and other resources",
		Long: `Start three nodes on loopback, overwrite the same keys, and check every 10 s what each node uses.
The command fails if a node ever uses more resident memory than twice the live data plus 64 MB, or
if memory, open files, goroutines or BPF maps are more than a tenth higher in the last quarter of
the run than in the second. Growth is checked only in runs longer than ` + soakShortest.String() + `.`,
		Example: "  anode-lab soak --for 1h --keys 100000 --value-bytes 1000",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if s.keys < 1 || s.valueBytes < 1 || s.rate < soakWorkers || s.length < soakSample {
				return fmt.Errorf("--keys and --value-bytes must be positive, --rate at least %d, --for at least %v", soakWorkers, soakSample)
			}
			ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
			defer stop()
			return s.run(ctx)
		},
	}
	f := cmd.Flags()
	f.StringVar(&s.Program, "program", "", "path of the anode binary; the default is to build it from this tree")
	f.DurationVar(&s.length, "for", time.Minute, "duration")
	f.IntVar(&s.keys, "keys", 100_000, "number of keys, 16 bytes each")
	f.IntVar(&s.valueBytes, "value-bytes", 1000, "size of a value")
	f.IntVar(&s.rate, "rate", 3000, "writes per second")
	f.IntVar(&s.Port, "port", 19600, "base port; the ports above it must be free on loopback")
	return cmd
}

func (s *soak) run(ctx context.Context) error {
	defer s.Remove()
	if err := s.Start(ctx); err != nil {
		return err
	}
	db, err := client.Open(ctx, client.Config{Servers: s.Servers()})
	if err != nil {
		return err
	}
	defer func() { _ = db.Close() }()
	if err := s.fill(ctx, db); err != nil {
		return err
	}
	group, load := errgroup.WithContext(ctx)
	load, cancel := context.WithTimeout(load, s.length)
	defer cancel()
	for w := range soakWorkers {
		group.Go(func() error { return s.write(load, db, uint64(w)) })
	}
	group.Go(func() error { return s.watch(load) })
	return group.Wait()
}

// fill inserts every key, before memory is checked.
func (s *soak) fill(ctx context.Context, db *client.Client) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(64)
	for i := range s.keys {
		group.Go(func() error { return db.Put(ctx, s.key(i), make([]byte, s.valueBytes)) })
	}
	return group.Wait()
}

func (s *soak) key(i int) string { return fmt.Sprintf("%016d", i) }

// write overwrites random keys at this worker's share of the rate.
func (s *soak) write(ctx context.Context, db *client.Client, seed uint64) error {
	r := rand.New(rand.NewPCG(seed, 1))
	value := make([]byte, s.valueBytes)
	for pace := time.Tick(time.Second * soakWorkers / time.Duration(s.rate)); wait.For(ctx, pace); {
		value[0]++
		if err := db.Put(context.WithoutCancel(ctx), s.key(r.IntN(s.keys)), value); err != nil {
			return err
		}
		s.writes.Add(1)
	}
	return nil
}

// watch checks the servers' memory until the load ends.
func (s *soak) watch(ctx context.Context) error {
	live := int64(s.keys) * int64(16+s.valueBytes)
	limit := 2*live + soakAllowance
	var highest int64
	began := time.Now()
	for tick := time.Tick(soakSample); wait.For(ctx, tick); {
		now, most, err := s.resident()
		if err != nil {
			return err
		}
		fmt.Fprintf(os.Stderr, "%6.0f s  %d writes, resident MB: %v, at most %v\n", time.Since(began).Seconds(), s.writes.Load(), now, most)
		if err := s.look(context.WithoutCancel(ctx)); err != nil {
			return err
		}
		highest = max(highest, slices.Max(most)<<20)
		if highest > limit {
			return fmt.Errorf("a server held %d MB, more than twice the %d MB of live data plus 64", highest>>20, live>>20)
		}
	}
	if errors.Is(ctx.Err(), context.Canceled) {
		return ctx.Err() // by a signal, or because a write has failed
	}
	if err := s.grew(); err != nil {
		return err
	}
	fmt.Printf("%v, %d writes of %d keys: %d MB live, at most %d MB resident in a server, limit %d MB\n",
		time.Since(began).Round(time.Second), s.writes.Load(), s.keys, live>>20, highest>>20, limit>>20)
	return nil
}

// look adds a sample for each server.
func (s *soak) look(ctx context.Context) error {
	for i, p := range s.Processes {
		f, err := lookAt(ctx, p.PID(), s.AdminOf(i))
		if err != nil {
			return err
		}
		s.looks[i] = append(s.looks[i], f)
	}
	fmt.Fprintf(os.Stderr, "          server 0: %+v\n", s.looks[0][len(s.looks[0])-1])
	return nil
}

// grew checks the samples for growth, if the run was long enough.
func (s *soak) grew() error {
	for i := range s.looks {
		if s.length <= soakShortest {
			return nil
		}
		if err := grown(s.looks[i]); err != nil {
			return fmt.Errorf("server %d: %w", i, err)
		}
	}
	return nil
}

// resident returns the current and the maximum resident memory of the servers in MB.
func (s *soak) resident() (now, most []int64, err error) {
	for _, p := range s.Processes {
		current, highest, err := residentMB(p.PID())
		if err != nil {
			return nil, nil, p.Explain(err)
		}
		now, most = append(now, current), append(most, highest)
	}
	return now, most, nil
}
