package offloadtest

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/admin"
)

// Large values keep the offloads where GSO batches arrive whole. Small ones keep them also where
// each packet arrives alone, and is smaller than the client expects.
func TestSlowGSOBatchesKeepTheOffloads(t *testing.T) {
	const pause = 0
	mixed := []int{100, 3000, pause, 1000, 15_000, 100}
	for network, sizes := range map[netns.Network][]int{netns.Plain: mixed, netns.InterruptDelay: mixed, netns.NoTxChecksum: mixed,
		netns.IPv6Cloud: mixed, netns.IPv6: {3000}, netns.Veth: {15_000}, netns.SmallMTU: {100, 250}} {
		t.Run(network.String(), func(t *testing.T) {
			settings := map[string]string{"commit": "log", "election-timeout": "20s", "lease": "0s"}
			holds(t, netns.Config{Network: network, Encryption: wire.EncryptionRequired, Settings: settings}, func(ctx context.Context, l *netns.Lab) error {
				for _, size := range sizes {
					if size == pause {
						time.Sleep(time.Second) // longer than any test of an offload needs to fail
					} else if err := offloadsCarry(ctx, l, size); err != nil {
						return fmt.Errorf("values of %d bytes: %w", size, err)
					}
				}
				for i := range l.Nodes() {
					if s, err := l.Status(ctx, i); err != nil {
						return err
					} else if s.Offload.LastFault != "" {
						return fmt.Errorf("node %d had a fault without a cause: %s", i, s.Offload.LastFault)
					}
				}
				return nil
			})
		})
	}
}

// The switch drops the GSO batches for one follower, and nothing else.
func TestSlowLostGSOBatchesAreReported(t *testing.T) {
	onSite(t, netns.Plain, func(s *site, leader int, followers []int) {
		s.must(offloadsCarry(t.Context(), s.Lab, 3000))
		faults, err := s.Faults(1)
		s.must(err)
		defer faults.Close()
		s.must(faults.Set([]string{s.Nodes()[followers[0]].Name}, []netns.Way{netns.To}, []wire.Kind{wire.KindPiece}, netns.Fault{Drop: 1}))
		s.await(leader, "a fault", func(n *admin.NodeStatus) bool {
			s.must(s.db.Put(t.Context(), "train", make([]byte, 3000)))
			return n.Offload.Fault != ""
		})
		s.reports(leader, "the copies of broadcast trains do not arrive at "+s.addr(followers[0]).String())
		s.must(faults.Clear())
		s.must(offloadsCarry(t.Context(), s.Lab, 3000))
	})
}

// checksumErrors returns an error if the host of a running node has got a datagram with a wrong
// checksum.
func checksumErrors(l *netns.Lab) error {
	for i, n := range l.Nodes() {
		if !l.Runs(i) {
			continue
		}
		net := fmt.Sprintf("/proc/%d/net/", n.Process.PID)
		const sum = `/^Udp: [0-9]/ { n += $8 } /^Udp6InCsumErrors/ { n += $2 } END { printf "%d", n }`
		if out, err := exec.Command("awk", sum, net+"snmp", net+"snmp6").CombinedOutput(); err != nil || string(out) != "0" {
			return errors.Join(fmt.Errorf("datagrams with a wrong checksum at node %d: %s", i, out), err)
		}
	}
	return nil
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
