//go:build kernels && linux

package kernels

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/shard/admin"
)

const (
	mib   = 1 << 20
	group = "/sys/fs/cgroup/node/"
	// loneConfig has no journal, because the disk of the guest is in its memory.
	loneConfig = "{cluster: 9, replicas: 1, shards: 1, offload: off, durability: memory, election-timeout: 1m, " +
		"encryption: off, nodes: [{name: n3, host: " + controlGuest + ", port: 7000}]}"
)

// A node without memory-limit follows what its process can get. It refuses writes in time, although
// a file in shared memory takes most of its cgroup.
func (s scene) memory(t *testing.T) {
	s.sh(t, "rm -rf /tmp/node /dev/shm/*", "mkdir /tmp/node", "echo '"+loneConfig+"' >/tmp/node/anode.yaml",
		"mount -t cgroup2 none /sys/fs/cgroup", "echo +memory +cpuset >/sys/fs/cgroup/cgroup.subtree_control", "mkdir "+group)
	const enter = "echo 0 >" + group + "cgroup.procs;"
	c := &cluster{t: t, guest: s.guest, settings: enter}
	c.startGuestNode()
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(s.sh(t, "cat /tmp/node/log "+group+"memory.stat"))
		}
		c.endGuestNode("KILL")
	})
	machine := awaitMemory(t, "the memory of the machine", func(m admin.MemoryStatus) bool { return m.Limit > 1024*mib }).Limit

	s.sh(t, "echo 50 >/sys/devices/system/node/node1/hugepages/hugepages-2048kB/nr_hugepages")
	awaitMemory(t, "huge pages", func(m admin.MemoryStatus) bool { return m.Limit == machine-100*mib })

	s.sh(t, "echo 1 >"+group+"cpuset.mems")
	awaitMemory(t, "its NUMA node", func(m admin.MemoryStatus) bool { return m.Limit > 300*mib && m.Limit <= 412*mib })

	s.sh(t, "echo 0-1 >"+group+"cpuset.mems", "echo 256M >"+group+"memory.max")
	room := awaitMemory(t, "its control group", func(m admin.MemoryStatus) bool { return m.Limit == 256*mib }).DataLimit

	s.sh(t, enter, "fallocate -l 180M /dev/shm/dump")
	awaitMemory(t, "shared memory", func(m admin.MemoryStatus) bool { return m.DataLimit < room/2 })

	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	db, err := client.Open(ctx, client.Config{Servers: []string{controlGuest + ":7000"}})
	must(t, err)
	defer db.Close()
	for i := 0; err == nil; i++ {
		err = db.Put(ctx, fmt.Sprint("key", i), make([]byte, 100_000))
	}
	if !errors.Is(err, client.ErrOverloaded) || !strings.Contains(err.Error(), "out of memory") {
		t.Errorf("the writes end with: %v", err)
	}
	t.Log("the peak of the group:", s.sh(t, "grep -qx 'oom_kill 0' "+group+"memory.events", "cat "+group+"memory.peak"))
}

func awaitMemory(t *testing.T, what string, holds func(admin.MemoryStatus) bool) (m admin.MemoryStatus) {
	t.Helper()
	await(t, "the node sees "+what, func() error {
		s, err := status(n3)
		m = s.Memory
		if err == nil && !holds(m) {
			return fmt.Errorf("%+v", m)
		}
		return err
	})
	t.Logf("%s: %+v", what, m)
	return m
}
