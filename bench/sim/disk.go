package sim

import (
	"errors"

	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/replica"
)

const promiseWithheld = "promise that a full disk refused"

var errDisk = errors.New("no space left on device")

// disk stores the promise of one replica. It cannot store another one while it is broken.
type disk struct {
	replica.MemoryDisk
	broken bool
}

// Save implements [replica.Disk].
func (d *disk) Save(p paxos.Promise) error {
	if d.broken {
		return errDisk
	}
	return d.MemoryDisk.Save(p)
}

// breakDisks makes the disks of some hosts, and often of all, fail to store promises for some time.
// This loses no state, so the number of hosts has no limit.
func (n *nemesis) breakDisks() func() {
	return n.onSomeHosts(func(s *hosted, broken bool) { s.disk.broken = broken })
}

// onSomeHosts sets a fault on all replicas of some hosts, and often of all. The result removes it.
func (n *nemesis) onSomeHosts(set func(s *hosted, faulty bool)) func() {
	all := n.c.w.chance(0.5)
	var faulty []*hosted
	for _, h := range n.c.hosts {
		if !all && n.c.w.chance(0.5) {
			continue
		}
		for _, s := range h.hosted {
			set(s, true)
			faulty = append(faulty, s)
		}
	}
	return func() {
		for _, s := range faulty {
			set(s, false)
		}
	}
}
