package server

import (
	"context"
	"slices"
	"time"

	"github.com/anodekv/anode/internal/directory"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/paxos/wire"
)

// newsFor returns the body of a frame. It has the whole directory if the receiver is known to have
// other facts. p is nil if nothing is known of the receiver.
func (d *discovery) newsFor(p *peer) (body []byte) {
	out := directory.News{Disk: d.facts.disk, Name: d.claim.Self.Name, Unnumbered: d.facts.unnumbered}
	d.facts.read(func(known *directory.Directory, digest uint64) {
		out.Digest, out.EarlierDigest = digest, d.facts.earlierDigest
		out.Directory = directory.Directory{Founding: known.Founding, Layout: known.Layout}
		if own, ok := known.Node(out.Name); ok && own.Disk == out.Disk {
			out.Directory.Nodes = []directory.Node{own}
		}
		switch {
		case p == nil:
		case p.missed > someMissed:
			out.To = p.Name
		case p.digest == 0 && p.earlierDigest != 0 && p.earlierDigest != out.EarlierDigest:
			out.Directory = known.Earlier()
		case p.digest != 0 && p.digest != digest:
			out.To, out.Directory = p.Name, *known
		default:
			out.To = p.Name
		}
		body = wire.AppendValue(nil, &out)
	})
	return body
}

// newsForCommand returns the body of an answer to a command. It has the facts that are on disk.
func (d *discovery) newsForCommand() []byte {
	return wire.AppendValue(nil, &directory.News{
		Disk: d.facts.disk, Name: d.claim.Self.Name, Directory: d.facts.latest.Load().directory, Doubtful: d.outvoted() || d.unconfirmed(),
	})
}

// merge adds the facts of another node, or of a command.
//
// A node with an empty data directory has made its directory from the configuration. It gives that
// up for one that [directory.Directory.Supersedes] it, unless some node agrees with it.
func (d *discovery) merge(got *directory.News) {
	d.unnumbered = d.unnumbered || got.Unnumbered
	theirs := &got.Directory
	news := d.facts.update(func(known *directory.Directory) bool {
		if d.claim.Held || !theirs.Supersedes(known, d.facts.disk) || d.supported(known) {
			return known.Merge(theirs)
		}
		*known = theirs.Clone()
		return true
	})
	if news && wait.Closed(d.claim.taken) {
		d.keepName(time.Now())
	}
}

// supported reports whether some node has answered with the founding and the layout of a directory.
func (d *discovery) supported(known *directory.Directory) bool {
	for i := range d.peers {
		if d.founding.others[i].number == known.Founding && d.peers[i].layout == known.Layout {
			return true
		}
	}
	return false
}

// differs reports whether a node of this founding and layout answers, and has other facts.
func (d *discovery) differs(i int) (differs bool) {
	p := &d.peers[i]
	if p.earlierDigest == 0 || p.missed > someMissed || d.founding.others[i].number != d.founding.number {
		return false
	}
	d.facts.read(func(known *directory.Directory, digest uint64) {
		differs = p.layout == known.Layout && p.digest != digest && (p.digest != 0 || p.earlierDigest != d.facts.earlierDigest)
	})
	return differs
}

// awaitFacts waits until the nodes that answer have the same facts as this one, and these are in
// its view. It gives up after two rounds of questions.
func (n *Node) awaitFacts(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 2*comparedEvery)
	defer cancel()
	for d := n.discovery.Load(); d != nil && (!d.agrees() || n.view().directory.Digest() != n.facts.currentDigest()); {
		if !wait.Sleep(ctx, foundingEvery) {
			return
		}
	}
}

// agrees reports whether each other node is silent, or has answered with the same facts.
func (d *discovery) agrees() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	for i := range d.peers {
		if p := &d.peers[i]; d.differs(i) || p.answeredAt.IsZero() && p.missed <= someMissed {
			return false
		}
	}
	return true
}

// askNow asks the other nodes at once, and so tells them the news. Any goroutine may call it.
func (d *discovery) askNow() {
	d.mu.Lock()
	d.askAt = time.Time{}
	d.mu.Unlock()
	d.conn.Wake()
}

// disks returns the IDs of the data directories of this node, and of some others as they have last
// answered. Any goroutine may call it.
func (d *discovery) disks(of func(name string) bool) []uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	disks := []uint64{d.facts.disk}
	for i := range d.peers {
		if of(d.peers[i].Name) {
			disks = append(disks, d.peers[i].disk)
		}
	}
	return disks
}

// past returns what is known about a shard with some members.
func (d *discovery) past(id wire.GroupID, members []string) (p paxos.Past) {
	disks := d.disks(func(name string) bool { return slices.Contains(members, name) })
	d.facts.read(func(known *directory.Directory, _ uint64) {
		p = paxos.Past{Served: known.MayHaveServed(id, disks), Epoch: known.Shard(id).Epoch}
	})
	return p
}
