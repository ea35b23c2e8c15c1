package offloadtest

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/shard/server"
)

// durable keeps the log in shared memory, so that all nodes may be killed at once.
var durable = netns.Config{Durability: server.Async}

// All nodes are killed at once under load, several times. Shortly before, the processes of the
// followers are paused, so that only their kernels have what they acknowledge. Nothing of it is
// lost, although the followers go on without their leader.
func TestAllNodesAreKilledUnderLoad(t *testing.T) { holds(t, durable, allKilled) }

func allKilled(ctx context.Context, l *netns.Lab) error {
	_, err := judged(ctx, l, modest, func(ctx context.Context, l *netns.Lab) error {
		for range 5 {
			time.Sleep(500 * time.Millisecond)
			if err := stored(ctx, l); err != nil {
				return err
			}
			leader, followers, err := l.Roles(ctx, 0)
			if err != nil {
				return err
			}
			for _, i := range followers {
				err = errors.Join(err, l.Pause(i))
			}
			time.Sleep(election / 4)
			failed := make(chan error)
			for i := range l.Nodes() {
				go func() { failed <- l.Kill(ctx, i) }()
			}
			for range l.Nodes() {
				err = errors.Join(err, <-failed)
			}
			for _, i := range followers {
				err = errors.Join(err, l.Start(i))
			}
			time.Sleep(10 * election)
			err = errors.Join(err, l.Start(leader))
			if err := errors.Join(err, served(ctx, l)); err != nil {
				return err
			}
		}
		return nil
	})
	return err
}

// served waits until all nodes are ready again.
func served(ctx context.Context, l *netns.Lab) error {
	ctx, cancel := context.WithTimeout(ctx, 2*patience)
	defer cancel()
	return l.Await(ctx)
}

// stored waits until the kernel acknowledges entries.
func stored(ctx context.Context, l *netns.Lab) error {
	all := make([]int, len(l.Nodes()))
	for i := range all {
		all[i] = i
	}
	for until := time.Now().Add(patience); ; time.Sleep(20 * time.Millisecond) {
		switch w, err := waysOf(ctx, l, all); {
		case err != nil || w.fast > 0:
			return err
		case time.Now().After(until):
			return fmt.Errorf("the kernel has acknowledged none of %d entries", w.all)
		}
	}
}
