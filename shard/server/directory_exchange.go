package server

import (
	"slices"
	"time"

	"github.com/anodekv/anode/internal/directory"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/paxos/wire"
)

// news is the body of a question for the founding number, and of its answer. Earlier versions send
// none, and ignore it.
type news struct {
	// Disk is the ID of the sender's data directory, and Digest that of its directory.
	Disk, Digest uint64
	// Directory has only the founding number and the layout if the receiver is known to have the
	// same digest.
	Directory directory.Directory
	// Unnumbered is [facts.unnumbered] of the sender.
	Unnumbered bool
}

// readNews returns the news in a frame. They are zero if it has none.
func readNews(f *wire.Frame) (got news) {
	if len(f.Body) == 0 || wire.DecodeValue(f.Body, &got) != nil {
		return news{}
	}
	return got
}

// newsFor returns the body of a frame for a node that has a digest, or 0 if that is not known.
func (d *discovery) newsFor(theirs uint64) (body []byte) {
	d.facts.read(func(known *directory.Directory, digest uint64) {
		out := news{Disk: d.facts.disk, Digest: digest, Directory: directory.Directory{Founding: known.Founding, Layout: known.Layout}}
		out.Unnumbered = d.facts.unnumbered
		if theirs != 0 && theirs != digest {
			out.Directory = *known
		}
		body = wire.AppendValue(nil, &out)
	})
	return body
}

// merge adds the facts of another node.
func (d *discovery) merge(got *news) {
	d.unnumbered = d.unnumbered || got.Unnumbered
	d.facts.update(func(known *directory.Directory) bool { return known.Merge(&got.Directory) })
}

// differs reports whether a node of this founding and layout answers, and has other facts.
func (d *discovery) differs(i int) (differs bool) {
	if d.peers[i].digest == 0 || d.peers[i].missed > someMissed || d.founding.others[i].number != d.founding.number {
		return false
	}
	d.facts.read(func(known *directory.Directory, digest uint64) {
		differs = d.peers[i].digest != digest && d.peers[i].layout == known.Layout
	})
	return differs
}

// askNow asks the other nodes at once, and so tells them the news. Any goroutine may call it.
func (d *discovery) askNow() {
	d.mu.Lock()
	d.askAt = time.Time{}
	d.mu.Unlock()
	d.conn.Wake()
}

// past returns what is known about a shard with some members.
//
// The news that a shard has served may never have left its nodes. So a shard also counts as served
// unless a member still has the data directory with which the cluster was founded. That member
// would remember it. Of several members whose directories are replaced, the last one finds none.
func (d *discovery) past(id wire.GroupID, members []string) (p paxos.Past) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.facts.read(func(known *directory.Directory, _ uint64) {
		witness := known.Founder(d.facts.disk)
		for i, other := range d.nodes {
			witness = witness || known.Founder(d.peers[i].disk) && slices.Contains(members, other.Name)
		}
		fact := known.Shard(id)
		p = paxos.Past{Served: fact.Served || !witness, Epoch: fact.Epoch}
	})
	return p
}
