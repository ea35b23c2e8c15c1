package gossip

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/metadata"
)

// File returns all that the node knows, and the digest of that metadata. It never changes.
func (c *Core) File() (file metadata.File, digest uint64) { return c.file, c.digest }

// Update lets the author of an entry add it. If that is news, other nodes hear of it at once, and
// the view follows when it is on disk.
func (c *Core) Update(add func(*metadata.Metadata) (news bool)) bool {
	if !add(&c.known) {
		return false
	}
	c.changed()
	c.askAt = never
	return true
}

// changed follows each change of the known entries.
func (c *Core) changed() {
	c.digest = c.known.Digest()
	c.file.Metadata, c.ready.Save = c.known.Clone(), true
}

// Command adds the entries of an admin. It returns the answer, and whether they were news.
func (c *Core) Command(now wire.Time, got *metadata.News) (answer *metadata.News, news bool) {
	c.now = now
	news = c.merge(&metadata.News{Metadata: got.Metadata})
	return c.answerCommand(got), news
}

// newsFor returns the body of a frame. It has the whole metadata if the receiver is known to have
// other entries. p is nil if nothing is known of the receiver.
func (c *Core) newsFor(p *Peer) *metadata.News {
	known := &c.file.Metadata
	out := &metadata.News{Disk: c.claim.Self.Disk, Name: c.Name(), Unnumbered: c.cfg.Unnumbered, Digest: c.digest}
	out.Metadata = metadata.Metadata{Bootstrap: known.Bootstrap, Layout: known.Layout}
	if own, ok := known.Node(out.Name); ok && own.Disk == out.Disk {
		out.Metadata.Nodes = []metadata.Node{own}
	} else {
		out.Padding = make([]byte, c.cfg.Overhead)
	}
	switch {
	case p == nil:
	case p.Missed > SomeMissed:
		out.To = p.Name
	case p.digest != 0 && p.digest != c.digest:
		out.To, out.Metadata = p.Name, *known
	default:
		out.To = p.Name
	}
	return out
}

// answerCommand notes the ballot of a command, and returns the body of the answer. It has the
// entries that are on disk.
func (c *Core) answerCommand(got *metadata.News) *metadata.News {
	c.ballot = c.ballot.Max(got.Ballot)
	return &metadata.News{Disk: c.claim.Self.Disk, Name: c.Name(), Metadata: c.view.Metadata, Doubtful: c.outvoted() || c.unconfirmed(), Ballot: c.ballot}
}

// merge adds the entries of another node, or of a command.
//
// A node with an empty data directory has made its metadata from the configuration. It gives that
// up for one that [metadata.Metadata.Supersedes] it, unless some node agrees with it.
func (c *Core) merge(got *metadata.News) (news bool) {
	c.unnumbered = c.unnumbered || got.Unnumbered
	if theirs := &got.Metadata; !c.claim.Held && theirs.Supersedes(&c.known, c.claim.Self.Disk) && !c.supported(&c.known) {
		c.known = theirs.Clone()
	} else if !c.known.Merge(theirs) {
		return false
	}
	c.changed()
	if c.claim.taken {
		c.keepName()
	}
	return true
}

// supported reports whether some node has answered with the bootstrap and the layout of metadata.
func (c *Core) supported(known *metadata.Metadata) bool {
	for i := range c.peers {
		if c.bootstrap.others[i].number == known.Bootstrap && c.peers[i].layout == known.Layout {
			return true
		}
	}
	return false
}

// differs reports whether a node of this bootstrap and layout answers, and has other entries.
func (c *Core) differs(i int) bool {
	p := &c.peers[i]
	if p.digest == 0 || p.Missed > SomeMissed || c.bootstrap.others[i].number != c.bootstrap.number {
		return false
	}
	return p.layout == c.known.Layout && p.digest != c.digest
}

// Agrees reports whether each other node is silent, or has answered with the entries of the view.
func (c *Core) Agrees() bool {
	for i := range c.peers {
		if p := &c.peers[i]; c.differs(i) || p.answeredAt == never && p.Missed <= SomeMissed {
			return false
		}
	}
	return c.view.Digest == c.digest
}

// SlotsPlanned is [metadata.Metadata.SlotsPlanned] for all entries, also those that are not in the
// view yet.
func (c *Core) SlotsPlanned() bool { return c.known.SlotsPlanned }

// MayHaveServed reports whether a shard with some members must not form by itself. It goes by the
// data directories with which they have last answered.
func (c *Core) MayHaveServed(id wire.ShardID, members []string) bool {
	disks := []uint64{c.claim.Self.Disk}
	for i := range c.peers {
		if slices.Contains(members, c.peers[i].Name) {
			disks = append(disks, c.peers[i].disk)
		}
	}
	return c.known.MayHaveServed(id, disks)
}
