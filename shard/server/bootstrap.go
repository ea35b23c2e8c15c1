package server

import (
	"context"
	crand "crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/anodekv/anode/internal/printable"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/gossip"
	"github.com/anodekv/anode/txn/metadata"
)

// What the node tells people about the bootstrap of its cluster, and about its name. Package gossip
// makes the decisions.

// bootstrapPatience is how long a node waits for the start of the others before it reports a
// failure.
const bootstrapPatience = 3 * time.Second

// farewellTime is how long a removed node goes on. Idle clients ask one node once a second, and
// may know only this one.
const farewellTime = 2500 * time.Millisecond

// errRemoved ends a node that is no longer part of the cluster.
var errRemoved = errors.New("the node was removed from the cluster")

// drawNumber returns a random number other than 0.
func drawNumber() uint64 {
	var b [8]byte
	_, _ = crand.Read(b[:]) // it never fails
	return max(1, binary.LittleEndian.Uint64(b[:]))
}

// Bootstrap returns the bootstrap number of the cluster, or 0 if the cluster has none yet.
func (n *Node) Bootstrap() uint64 { return n.bootstrap.Load() }

// logBootstrap logs where the bootstrap number comes from, if it is new to the node.
func (f *entries) logBootstrap() {
	s := f.standing()
	about := []any{"founding", fmt.Sprintf("%016x", s.Number), "data_dir", f.cfg.dataPath()}
	switch {
	case s.Recalled:
	case s.Unnumbered:
		f.cfg.Log.Info("the cluster goes on with the data directories of an earlier version, and now has a founding number", about...)
	case s.BootstrapNode:
		f.cfg.Log.Info("a new cluster was founded, because the data directories of all nodes were empty", about...)
	default:
		f.cfg.Log.Info("the data directory is empty, and the node joins the cluster that other nodes remember", about...)
	}
}

// dataPath returns the absolute path of the data directory, or nothing if there is none.
func (c *Config) dataPath() string {
	if path, err := filepath.Abs(c.DataDir); err == nil && c.DataDir != "" {
		return path
	}
	return c.DataDir
}

// notBootstrapped is the problem of a node that waits for the others before it starts its replicas
// for the first time.
var notBootstrapped = admin.Problem{Cause: admin.CauseBootstrap, Severity: admin.Passing, Resolved: "the cluster is founded"}

// foundedBefore is the text of that problem with [Config.Founded]. It takes the data directory.
const foundedBefore = "the cluster was founded before, but the data directory %s is empty, and no node with data answers. " +
	"If its volume is not mounted, stop the node, mount the volume, and start the node again. " +
	"If the data of all nodes is lost for good, follow 'Start again with an empty cluster' in repair.md"

// reportBootstrap reports the nodes that the bootstrap waits for, and those with another bootstrap
// number.
func (d *discovery) reportBootstrap() {
	f, peers := d.entries, d.entries.peers()
	if s := f.standing(); s.Number != 0 {
		f.reportForeign(s, peers)
		return // the problem unfounded ends when the replicas have started
	}
	var silent []string
	for _, other := range peers {
		if rejected := d.rejected[other.At()]; other.Missed > gossip.SomeMissed && !rejected.Lasts(time.Now()) {
			silent = append(silent, other.Name)
		}
	}
	p := notBootstrapped
	p.Text = "a new cluster begins when all of its nodes run"
	if f.cfg.Founded {
		p.Text = fmt.Sprintf(foundedBefore, f.cfg.dataPath())
	}
	if slices.ContainsFunc(peers, func(o gossip.Peer) bool { return o.Number != 0 }) {
		p.Text = fmt.Sprintf("the data directory is empty, and too few nodes have said which founding of the cluster is the right one: "+
			"the node waits %v for the others", time.Duration(gossip.SilentAfter))
	}
	if rivals := rivals(peers); rivals != "" {
		p.Text = "the data directory is empty, and those of the other nodes belong to different foundings of the cluster (" + rivals +
			"): stop the nodes whose directories are left over from an earlier cluster, and empty these"
	}
	if len(silent) > 0 {
		p.Text += "; no answer from " + strings.Join(silent, ", ") + ": start the missing nodes; if they run, compare cluster, nodes and key-file in the " +
			"configuration files, and look at the network between the nodes; if they are a cluster already, set join"
	}
	if time.Since(f.startedAt) > bootstrapPatience {
		p.Severity = admin.Failure
	}
	f.problems.Add(p)
}

// reportForeign reports the nodes of other bootstraps. The majority need not have the data that the
// operator wants: it may have been started without its volumes.
func (f *entries) reportForeign(s gossip.Standing, peers []gossip.Peer) {
	for _, other := range peers {
		p := admin.Problem{Cause: admin.CauseOtherBootstrap, Severity: admin.Failure, Member: other.Name,
			Resolved: "the node no longer reports another founding of the cluster"}
		if !other.Foreign {
			f.problems.Remove(p)
			continue
		}
		p.Text = fmt.Sprintf("the data directories of %s and of this node belong to different foundings of the cluster, and the two nodes "+
			"reject each other", other.Name)
		const advice = "; %s differs from the majority of the nodes. If its data directory%s is left over from an earlier cluster, stop %[1]s, empty " +
			"that directory, and start it again. If that directory has the data that you want, give the other nodes their earlier directories instead"
		switch {
		case other.Caller:
			p.Text += fmt.Sprintf("; %s at %v has this node in its cluster. If this node has founded a new cluster because %s was empty by mistake, stop it, and start "+
				"it on its earlier data directory, or on an empty one with --join %[2]v. Otherwise stop %[1]s", other.Name, other.At(), f.cfg.dataPath())
		case s.Majority == 0:
			p.Text += "; no founding has a majority: start all nodes, so that they can tell which one differs"
		case s.Majority == s.Number:
			p.Severity = admin.Warning
			p.Text += fmt.Sprintf(advice, other.Name, "")
		default:
			p.Text += fmt.Sprintf(advice, f.cfg.Name, " "+f.cfg.dataPath())
		}
		f.problems.Add(p)
	}
}

// rivals describes the bootstraps that other nodes report, if there are several.
func rivals(peers []gossip.Peer) string {
	nodes := map[uint64][]string{}
	for _, other := range peers {
		if number := other.Number; number != 0 {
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

// refusal says why the node has to stop, and what to do. path is that of its data directory.
func refusal(r *gossip.Refusal, path string) error {
	at := fmt.Sprintf("%s port %d", r.Holder.Host, r.Holder.Port)
	switch r.Verdict {
	case metadata.NameRemoved:
		return fmt.Errorf("%w, and its data directory %s is no longer needed: to add the machine again, empty that directory and start it with --join", errRemoved, path)
	case metadata.PortsInUse:
		return printable.Errorf("port %d is too near to port %d of node %s on the same host: a node uses its port and one more for each shard; choose another address",
			r.Self.Port, r.Near.Port, r.Near.Name)
	case metadata.NameInUse:
		return fmt.Errorf("a node with this name runs at %s: give this one another name, or stop that one if this one is to replace it", at)
	}
	if r.Holder.Disk == r.Self.Disk {
		return fmt.Errorf("a copy of the data directory %s has started under this name at %s: use only one of the two", path, at)
	}
	return fmt.Errorf("this node was replaced: another data directory has taken its name, at %s. If that was meant, %s is no longer needed. "+
		"If not, stop that node. If it has not begun to copy shards, start this one once with --reclaim. If it has, the data here is out of date: "+
		"start this one with an empty data directory and --join", at, path)
}

// awaitName waits until the node has its name, and that is on disk. It returns false if the node
// stops before.
func (f *entries) awaitName(run context.Context) (bool, error) {
	select {
	case <-f.named:
	case <-f.refused:
	case <-run.Done():
		return false, nil
	}
	if !wait.Closed(f.named) { // a name that is lost again is left to [Node.stopWithoutName]
		return false, f.refusal
	}
	f.save()
	return true, nil
}

// stopWithoutName stops the node when it loses the name that it had taken.
func (n *Node) stopWithoutName(run context.Context) error {
	if !wait.For(run, n.entries.refused) {
		return nil
	}
	if !errors.Is(n.entries.refusal, errRemoved) {
		return n.entries.refusal
	}
	n.cfg.Log.Warn(n.entries.refusal.Error())
	wait.Sleep(run, farewellTime)
	n.stop()
	return nil
}
