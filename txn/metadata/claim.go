package metadata

import "slices"

// Claim is the wish of a process to be a node. A name belongs to one data directory: otherwise two
// processes are the same replica, and some members count one of them and some the other.
type Claim struct {
	// Self has the name, the ID of the data directory, the address and the zone of the process.
	Self Node
	// Held: the data directory has been this node before.
	Held bool
	// Starting: the process has just started. Later it yields to every other process with its name.
	Starting bool
	// Reclaim: the operator wants this data directory back, although it was replaced.
	Reclaim bool
}

// Holder says whether another process answers under a name, at the address in the metadata.
type Holder uint8

// What is known of the holder.
const (
	HolderUnknown Holder = iota
	HolderAnswers
	HolderSilent
)

// Verdict is what a process has to do about its name.
type Verdict uint8

// The verdicts. A process stops at those from NameInUse on.
const (
	// NameHeld: the metadata names the process. It runs its replicas once that is on its disk.
	NameHeld Verdict = iota
	// AskHolder: it has to find out whether the holder answers.
	AskHolder
	// NameInUse: the holder answers.
	NameInUse
	// NameLost: another data directory, or a copy of this one, has replaced it.
	NameLost
	// NameRemoved: the node was removed from the cluster.
	NameRemoved
	// PortsInUse: the name is new, and its ports overlap those of another node.
	PortsInUse
)

// Take gives the name to a process if it may have it, and reports whether that is news. The process
// calls it at its start, when it has the entries of other nodes, and whenever it learns an entry.
// Of two processes that take a name at the same time, one later gets [NameLost].
func (d *Metadata) Take(c Claim, holder Holder) (v Verdict, news bool) {
	entry, found := d.Node(c.Self.Name)
	next := c.Self
	next.Disks, next.Starts = entry.Disks, entry.Starts
	switch mine := entry.Disk == next.Disk; {
	case next == entry:
		return NameHeld, d.displace(next)
	case entry.Removed && c.Held:
		return NameRemoved, false
	case entry.Removed || !found:
		if _, overlaps := d.Overlap(next); overlaps {
			return PortsInUse, false
		}
		next.Disks, next.Starts = entry.nextDisks(), 0
	case entry.Disks == 0 && (c.Held || d.BootstrapNode(next.Disk)):
		next.Disks = 1
	default:
		if v := c.against(entry, holder); v != NameHeld {
			return v, false
		}
		if next.Starts++; !mine {
			next.Disks, next.Starts = entry.nextDisks(), 0
		}
	}
	d.AddNode(next)
	d.displace(next)
	return NameHeld, true
}

// against decides between a process and the one that an entry names.
//
// A data directory that was replaced comes back by itself only in the place of its successor, as
// when a volume was not mounted. Elsewhere it would take the name whenever the successor restarts.
func (c Claim) against(entry Node, holder Holder) Verdict {
	sameHost := entry.Host == c.Self.Host && entry.Port == c.Self.Port
	replaced := c.Held && entry.Disk != c.Self.Disk
	switch {
	case entry.Addr() == c.Self.Addr() || sameHost && !entry.IP.IsValid():
		return NameHeld // the process has the port, so the holder does not run
	case c.Held && !c.Starting, replaced && !sameHost && !c.Reclaim:
		return NameLost
	case holder == HolderAnswers:
		return NameInUse
	case holder == HolderUnknown && !entry.Displaced:
		return AskHolder
	}
	return NameHeld
}

// displace notes that the nodes which had the address of a running node do not have it any more.
func (d *Metadata) displace(self Node) (news bool) {
	for i, n := range d.Nodes {
		if n.Name != self.Name && !n.Displaced && n.Port == self.Port && n.shares(self) {
			d.Nodes[i].Displaced, news = true, true
		}
	}
	return news
}

// shares reports whether a node is at the host of a running one, if that has a specific address.
func (n Node) shares(running Node) bool {
	return running.IP.IsValid() && (n.IP == running.IP || !n.IP.IsValid() && n.Host == running.Host)
}

// Overlap returns a node on the same host that has another base port, and may need some of the same
// ports for its replicas.
func (d *Metadata) Overlap(self Node) (Node, bool) {
	i := slices.IndexFunc(d.Nodes, func(n Node) bool {
		apart := max(n.Port, self.Port) - min(n.Port, self.Port)
		return !n.Removed && !n.Displaced && n.shares(self) && apart > 0 && int(apart) <= max(int(d.Map.Shards)+len(d.Added), len(d.Plan.Slots))
	})
	if i < 0 {
		return Node{}, false
	}
	return d.Nodes[i], true
}
