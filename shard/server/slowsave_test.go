package server_test

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn/topology"
)

// gatedDisk calls a function before each save.
type gatedDisk struct {
	replica.MemoryDisk
	gate func()
}

func (d *gatedDisk) Save(p paxos.Promise) error {
	d.gate()
	return d.MemoryDisk.Save(p)
}

// hangInElection returns what is wrong with the status of a node that waits for its promise.
func hangInElection(t *testing.T) string {
	var killed, hanging atomic.Pointer[string]
	goOn := make(chan struct{})
	defer close(goOn)
	e := newElastic(t, 3, 1, server.Memory)
	e.adapt = func(c *server.Config) {
		c.Disks = func(topology.ReplicaRef) replica.Disk {
			return &gatedDisk{gate: func() {
				if name := killed.Load(); name != nil && *name != c.Name {
					hanging.Store(&c.Name)
					<-goOn
				}
			}}
		}
	}
	e.run("n0", "n1", "n2")
	var leader string
	e.eventually("all are ready", func() bool {
		for name, n := range e.nodes {
			if s := n.Status(within(t, patience)); len(s) == 0 || !s[0].Presence.Led {
				return false
			} else if s[0].Role.Serving {
				leader = name
			}
		}
		return leader != ""
	})
	killed.Store(&leader)
	e.kill(leader)
	e.eventually("a disk hangs", func() bool { return hanging.Load() != nil })
	got := e.nodes[*hanging.Load()].Problems(within(t, 3*admin.LookTime))
	if admin.Ready(got) || slices.ContainsFunc(got, func(p admin.Problem) bool { return p.Cause == admin.CauseStuck }) {
		return fmt.Sprintf("%+v", got)
	}
	return ""
}

func TestTheStatusDoesNotWaitForAPromise(t *testing.T) {
	if wrong := hangInElection(t); wrong != "" {
		t.Error(wrong)
	}
}
