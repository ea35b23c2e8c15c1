package offload

import (
	"context"
	"fmt"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/anodekv/anode/bench/lab/netns"
	"github.com/anodekv/anode/paxos/wire"
)

// Large values keep the offloads where trains arrive whole. Small ones keep them also where each
// packet arrives alone, and is smaller than the client expects.
func TestTrainsKeepTheOffloads(t *testing.T) {
	for network, sizes := range map[netns.Network][]int{netns.Plain: {100, 1000, 15_000}, netns.IPv6: {3000}, netns.SmallMTU: {100, 250}} {
		holds(t, netns.Config{Network: network, Encryption: wire.EncryptionRequired, Settings: map[string]string{"commit": "log"}}, func(ctx context.Context, l *netns.Lab) error {
			for _, size := range sizes {
				if err := offloadsCarry(ctx, l, size); err != nil {
					return fmt.Errorf("%s, values of %d bytes: %w", network, size, err)
				}
			}
			return nil
		})
	}
}

// offloadsCarry puts from many callers until kernels broadcast and acknowledge nine in ten entries.
func offloadsCarry(ctx context.Context, l *netns.Lab, size int) error {
	db, err := dial(ctx, l)
	if err != nil {
		return err
	}
	defer db.Close()
	count := func() (acked, copied ways) {
		for i := range l.Nodes() {
			if r := l.Replica(ctx, i, 0); r != nil {
				o := &r.Offload
				acked = ways{acked.fast + o.KernelCommands, acked.all + o.KernelCommands + o.ProcessCommands}
				copied = ways{copied.fast + o.Reasons["broadcast"], copied.all + o.Broadcasts + o.Unicasts}
			}
		}
		return acked, copied
	}
	for until := time.Now().Add(patience); ; {
		ackedBefore, copiedBefore := count()
		var callers errgroup.Group
		for i := range 32 {
			callers.Go(func() (err error) {
				for n := 0; n < 8 && err == nil; n++ {
					err = db.Put(ctx, fmt.Sprint("train", i), make([]byte, size))
				}
				return err
			})
		}
		if err := callers.Wait(); err != nil {
			return err
		}
		acked, copied := count()
		acked, copied = acked.minus(ackedBefore), copied.minus(copiedBefore)
		if min(acked.share(), copied.share()) >= 0.9 {
			return nil
		} else if time.Now().After(until) {
			return fmt.Errorf("acknowledged: %+v; broadcast: %+v", acked, copied)
		}
	}
}
