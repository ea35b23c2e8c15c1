package server

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/anodekv/anode/shard/admin"
)

// answerValidity is how long the last answer of a node counts.
const answerValidity = (someMissed + 2) * comparedEvery

// numberOf returns the founding number of another node, or 0 if it has none or is silent.
func (d *discovery) numberOf(i int) uint64 {
	if time.Since(d.peers[i].answeredAt) > answerValidity {
		return 0
	}
	return d.founding.others[i].number
}

// foreign reports whether another node answers with another founding number than this one has.
func (d *discovery) foreign(i int) bool {
	own, theirs := d.founding.number, d.numberOf(i)
	return own != 0 && theirs != 0 && theirs != own
}

// majority returns the founding number that more than half of all nodes have, or 0.
func (d *discovery) majority() uint64 {
	nodes := map[uint64]int{d.founding.number: 1}
	for i := range d.peers {
		nodes[d.numberOf(i)]++
	}
	for number, count := range nodes {
		if 2*count > len(d.peers)+1 {
			return number
		}
	}
	return 0
}

// outvoted reports whether more than half of all nodes belong to one other founding. A node that
// is a cluster of its own is outvoted by one other that counts it in.
func (d *discovery) outvoted() bool {
	most := d.majority()
	if len(d.peers) == 1 && d.peers[0].caller && d.foreign(0) {
		return true
	}
	return most != 0 && most != d.founding.number
}

// doubtTime is for how long after its start a node waits for the others to confirm its number.
const doubtTime = 2 * time.Second

// unconfirmed reports whether the node has just started with a stored number, and may yet turn out
// to differ from the majority.
func (d *discovery) unconfirmed() bool {
	return d.facts.recalled && time.Since(d.openedAt) < doubtTime && d.majority() == 0 &&
		slices.ContainsFunc(d.peers, func(p peer) bool { return p.answeredAt.IsZero() })
}

// shuns reports whether a node is of another founding, and would accept the frames of this one: it
// runs an earlier version, in a cluster without keys. Any goroutine may call it.
func (d *discovery) shuns(name string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	i := d.find(name)
	return i >= 0 && d.keys.Open() && d.peers[i].disk == 0 && d.founding.others[i].number != 0 && d.founding.others[i].number != d.founding.number
}

// reportForeign reports the nodes of other foundings. The majority need not have the data that the
// operator wants: it may have been started without its volumes.
func (n *Node) reportForeign(d *discovery) {
	most := d.majority()
	for i, other := range d.peers {
		p := admin.Problem{Cause: admin.CauseOtherFounding, Severity: admin.Failure, Member: other.Name,
			Resolved: "the node no longer reports another founding of the cluster"}
		if !d.foreign(i) {
			n.Solved(p)
			continue
		}
		p.Text = fmt.Sprintf("the data directories of %s and of this node belong to different foundings of the cluster, and the two nodes "+
			"reject each other", other.Name)
		const advice = "; %s differs from the majority of the nodes. If its data directory%s is left over from an earlier cluster, stop %[1]s, empty " +
			"that directory, and start it again. If that directory has the data that you want, give the other nodes their earlier directories instead"
		switch {
		case other.caller:
			p.Text += fmt.Sprintf("; %s at %v has this node in its cluster. If this node has founded a new cluster because %s was empty by mistake, stop it, and start "+
				"it on its earlier data directory, or on an empty one with --join %[2]v. Otherwise stop %[1]s", other.Name, other.called, n.dataPath())
		case most == 0:
			p.Text += "; no founding has a majority: start all nodes, so that they can tell which one differs"
		case most == d.founding.number:
			p.Severity = admin.Warning
			p.Text += fmt.Sprintf(advice, other.Name, "")
		default:
			p.Text += fmt.Sprintf(advice, n.cfg.Name, " "+n.dataPath())
		}
		n.Report(p)
	}
}

// rivals describes the foundings that other nodes report, if there are several.
func (d *discovery) rivals() string {
	nodes := map[uint64][]string{}
	for i, other := range d.peers {
		if number := d.numberOf(i); number != 0 {
			nodes[number] = append(nodes[number], other.Name)
		}
	}
	if len(nodes) < 2 {
		return ""
	}
	var all []string
	for _, names := range nodes {
		all = append(all, strings.Join(names, ", "))
	}
	slices.Sort(all)
	return strings.Join(all, " against ")
}
