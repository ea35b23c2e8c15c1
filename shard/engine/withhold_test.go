package engine_test

import (
	"errors"
	"syscall"
	"testing"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/replica"
)

// brokenDisk fails to save promises while it is broken.
type brokenDisk struct {
	replica.MemoryDisk
	broken bool
	tries  int
}

func (d *brokenDisk) Save(p paxos.Promise) error {
	if d.broken {
		d.tries++
		return syscall.ENOSPC
	}
	return d.MemoryDisk.Save(p)
}

// No disk of a shard saves a promise any more, and then its leader is silent for a while. No
// replica sends a promise that is not on its disk, none ends, and nothing is lost. When the disks
// work again, the shard goes on with all its data.
func TestDisksThatFailCostNoData(t *testing.T) {
	g := newShard(t, bothKeys)
	var disks [members]*brokenDisk
	for r := range g.members {
		disks[r] = &brokenDisk{}
		g.members[r] = g.boot(wire.ReplicaID(r), disks[r], replica.UserSpace{})
	}
	g.put(1, "k", "v")
	hash := g.members[0].picture().hash
	for _, d := range disks {
		d.broken = true
	}
	g.put(2, "other", "value") // a disk is not needed to serve
	if hash == g.members[0].picture().hash {
		t.Error("nothing was written while the disks failed")
	}

	leader, said := g.leader(), 0
	g.tap = func(_ *member, d transport.Datagram) {
		transport.Each(d.Data, bothKeys, func(f wire.Frame) {
			promise, _, _ := disks[f.Sender].Load()
			if f.View > promise.View {
				t.Fatalf("%v of view %d: the disk of its sender knows of view %d", f.Kind, f.View, promise.View)
			}
			if g.members[f.Sender].replica.DiskError() != nil {
				said++
			}
		})
	}
	silent := func(d wire.Duration) { // without the leader
		for end := g.now.Add(d); g.now < end; g.now = g.now.Add(iteration) {
			for _, m := range g.members {
				if m != leader {
					in := m.inbox
					m.inbox = nil
					g.step(m, in...)
				}
			}
		}
	}
	silent(2 * wire.Second)
	waiting := 0
	for i, m := range g.members {
		if err := m.replica.DiskError(); err != nil {
			waiting++
			if !errors.Is(err, syscall.ENOSPC) || m.replica.Counters().PromiseFailures == 0 {
				t.Errorf("%v: %v, %+v", m.addr, err, m.replica.Counters())
			}
		}
		if disks[i].tries > 12 {
			t.Errorf("%d writes to a broken disk within two seconds", disks[i].tries)
		}
	}
	if waiting == 0 {
		t.Fatal("nobody has had to promise another view")
	}
	if said > 0 {
		t.Errorf("%d frames of replicas that stand still", said)
	}
	hash = leader.picture().hash
	for _, d := range disks {
		d.broken = false
	}
	g.run(2 * wire.Second)
	for _, m := range g.members {
		if s := m.engine.State(); m.replica.DiskError() != nil || s.Status != paxos.Normal || m.picture().hash != hash {
			t.Errorf("%v: %v, %v", m.addr, s.Status, m.replica.DiskError())
		}
	}
	g.put(3, "k", "w")
}
