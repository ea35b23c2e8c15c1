package offloadtest

import (
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"syscall"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/local"
	"github.com/anodekv/anode/shard/offload"
	"github.com/anodekv/anode/shard/server"
)

// Puts go through the kernel, with an address per node and with one for all.
func TestPutsGoTheFastWay(t *testing.T) {
	for name, hosts := range map[string]func(int) string{"own addresses": own, "one address": nil} {
		t.Run(name, func(t *testing.T) {
			c := start(t, local.Config{Nodes: 3, Shards: 2, HostOf: hosts, Offload: offload.On})
			c.putOffloaded(2000)
		})
	}
}

// Entries that fill the large datagrams of loopback are offloaded, and count by their commands.
func TestLargeEntriesAreOffloaded(t *testing.T) {
	c := start(t, local.Config{Nodes: 3, Shards: 1, HostOf: own, Offload: offload.On})
	c.putOffloaded(100) // now followers are armed
	db := c.open()
	count := func() (entries, inKernel, inProcess uint64) {
		for _, s := range c.status() {
			entries += s.Offload.Offloaded
			inKernel += s.Offload.KernelCommands
			inProcess += s.Offload.ProcessCommands
		}
		return entries, inKernel, inProcess
	}
	for size, puts := range map[int]uint64{300: 256, 16_200: 16} {
		c.eventually(fmt.Sprint("kernels acknowledge nearly all puts of size ", size), func() bool {
			entries0, inKernel0, inProcess0 := count()
			var all sync.WaitGroup
			for i := range puts {
				all.Go(func() {
					if err := db.Put(within(t, patience), fmt.Sprint("large", i), make([]byte, size)); err != nil {
						t.Error(err)
					}
				})
			}
			all.Wait()
			entries, inKernel, inProcess := count()
			entries, inKernel, inProcess = entries-entries0, inKernel-inKernel0, inProcess-inProcess0
			// The client merges small puts into commands of up to 4 KiB, and those share entries.
			least := 2 * puts / uint64(max(1, 4096/size))
			return inKernel >= least*9/10 && inKernel >= 9*inProcess && (size > 4096 || inKernel > entries)
		})
	}
}

// Reads are confirmed by followers' kernels: their processes see no question of the leader's.
func TestReadsAreConfirmedInTheKernel(t *testing.T) {
	c := start(t, local.Config{Nodes: 3, Shards: 1, HostOf: own, Offload: offload.On})
	c.putOffloaded(100) // now followers are armed
	readInKernels(t, c)
}

// With sync, the kernels leave all that needs a disk to the processes.
func TestWithSyncKernelsOnlyConfirmReads(t *testing.T) {
	c := start(t, local.Config{Nodes: 3, Shards: 1, HostOf: own, Offload: offload.On, Durability: server.Sync})
	readInKernels(t, c)
	db := c.open()
	for range 100 {
		if err := db.Put(within(t, patience), "key", nil); err != nil {
			t.Fatal(err)
		}
	}
	readInKernels(t, c)
	var claimed uint64
	for _, s := range c.status() {
		claimed += s.Offload.Claimed
		if s.Offload.Offloaded+s.Offload.Proposals > 0 {
			t.Errorf("a kernel has stored something: %+v", s.Offload)
		}
	}
	if claimed == 0 {
		t.Error("no entry has passed an armed kernel")
	}
}

func readInKernels(t *testing.T, c *cluster) {
	db := c.open()
	const reads = 500
	c.eventually("kernels confirm nearly all reads", func() bool {
		before := c.signed()
		for range reads {
			if _, err := db.Get(within(t, patience), "absent"); !errors.Is(err, client.ErrNotFound) {
				t.Fatal(err)
			}
		}
		return c.signed()-before >= reads*9/10
	})
}

// signed counts the signs that all kernels have given.
func (c *cluster) signed() (n uint64) {
	for _, s := range c.status() {
		n += s.Offload.Reasons["read_index"]
	}
	return n
}

// Packets that belong to no replica are counted too, by reason: those for a shard that nobody here
// has, and those that do not tell what shard they are of.
func TestWhatIsNobodysIsCounted(t *testing.T) {
	c := start(t, local.Config{Nodes: 3, Shards: 1, HostOf: own, Offload: offload.On})
	stray := wire.Frame{Header: wire.Header{Kind: wire.KindAccept, Cluster: wire.ClusterID(c.Topology.Cluster), Shard: 77, Op: 1}}
	packet, err := stray.Append(nil)
	if err != nil {
		t.Fatal(err)
	}
	for reason, options := range map[string]string{"no_slot": "", "options": "\x01\x01\x01\x01"} {
		const n = 100
		// What the base ports exchange has no slot either, so a try can count more.
		c.eventually("all packets are counted under "+reason, func() bool {
			before := c.Node(0).Offload().Elsewhere[reason]
			for range n {
				if err := sendWith(options, own(0), packet); err != nil {
					t.Fatal(err)
				}
			}
			return c.Node(0).Offload().Elsewhere[reason]-before == n
		})
	}
}

// sendWith sends a datagram with IP options to a port where nobody listens.
func sendWith(options, to string, packet []byte) error {
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_DGRAM, 0)
	if err != nil {
		return err
	}
	defer syscall.Close(fd) //nolint:errcheck // nothing is kept in it
	if options != "" {
		if err := syscall.SetsockoptString(fd, syscall.IPPROTO_IP, syscall.IP_OPTIONS, options); err != nil {
			return err
		}
	}
	return syscall.Sendto(fd, packet, 0, &syscall.SockaddrInet4{Addr: netip.MustParseAddr(to).As4(), Port: 9})
}
