package client

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/anodekv/anode/shard/status"
	"github.com/anodekv/anode/txn/coordinator/times"
)

// A replica answers nobody while it loads its data. Only the status of its node tells it from one
// that is down.

// statusRounds is how often a node is asked for its status before it counts as down.
const statusRounds = 3

// replicaAt names a replica.
type replicaAt struct {
	shard uint32
	node  string
}

func (r replicaAt) String() string { return fmt.Sprintf("shard %d on %s", r.shard, r.node) }

// askNodes returns the status of the nodes that run, by their names. It asks repeatedly for the
// nodes of some replicas.
func askNodes(ctx context.Context, c *Client, wanted []replicaAt) (map[string]*status.Node, error) {
	reports := map[string]*status.Node{}
	cfg := c.config
	if cfg.Conn != nil { // the client's loop reads it
		return reports, nil
	}
	cfg.Cluster = c.Cluster()
	cfg.Servers = slices.Clone(cfg.Servers) // they may all be down
	for _, node := range c.conn.Topology().Nodes {
		cfg.Servers = append(cfg.Servers, net.JoinHostPort(node.Host, strconv.Itoa(int(node.Port))))
	}
	opening, cancel := c.env.WithTimeout(ctx, times.LeaderWait)
	defer cancel()
	m, err := OpenMonitor(opening, cfg)
	if errors.Is(err, ErrUnavailable) { // all nodes are down
		return reports, ctx.Err()
	} else if err != nil {
		return nil, err
	}
	defer m.Close()
	for range statusRounds {
		all, err := m.Status(ctx)
		if err != nil {
			return nil, err
		}
		for i, node := range all.Nodes {
			name := all.Topology.Nodes[i].Name
			if node.Node != nil {
				reports[name] = node.Node
			} else if reports[name] == nil && !errors.Is(node.Err, ErrSilent) {
				reports[name] = &status.Node{} // it runs, and says no more
			}
		}
		if !slices.ContainsFunc(wanted, func(r replicaAt) bool { return reports[r.node] == nil }) {
			break
		}
	}
	return reports, nil
}

// Loading describes the replicas that load their data, and advance.
func (c clientExtras) Loading(ctx context.Context) (all []string) {
	reports, _ := askNodes(ctx, c.Client, nil) // then none is known
	for _, name := range slices.Sorted(maps.Keys(reports)) {
		for _, r := range reports[name].Replicas {
			if text := progressOf(reports[name], r.Shard); r.Status == "starting" && text != "" {
				all = append(all, fmt.Sprintf("%v: %s", replicaAt{r.Shard, name}, text))
			}
		}
	}
	return all
}

// progressOf returns how a replica gets its data, or "" if it does not. A node reports that as a
// passing problem only while it advances.
func progressOf(n *status.Node, shard uint32) string {
	if n.Starting && len(n.Replicas) == 0 {
		return "the node starts"
	}
	for _, p := range n.Problems {
		if p.Shard == int64(shard) && p.Cause == "recovering" && p.Severity == "passing" {
			return p.Text
		}
	}
	return ""
}

// hasNoCopy reports whether a node says that its disk is empty or of another cluster, or that its
// data of a shard is wrong.
func hasNoCopy(n *status.Node, shard uint32) bool {
	outside := func(p status.Problem) bool {
		return p.Cause == "founding" || p.Cause == "other_founding" && p.Severity == "failure"
	}
	differs := func(r status.Replica) bool { return r.Shard == shard && r.Status == "differs" }
	return slices.ContainsFunc(n.Problems, outside) || slices.ContainsFunc(n.Replicas, differs)
}

// awaitedReplicas has the silent replicas whose nodes were seen to run, and when each has last
// advanced.
type awaitedReplicas map[replicaAt]time.Time

// update describes those of the silent replicas that may hold a copy. It fails if one of them has
// not advanced for too long.
func (a awaitedReplicas) update(now time.Time, silent []replicaAt, reports map[string]*status.Node) (waiting []string, _ error) {
	maps.DeleteFunc(a, func(r replicaAt, _ time.Time) bool { return !slices.Contains(silent, r) })
	for _, r := range silent {
		node := reports[r.node]
		since, known := a[r]
		text := "the replica does not answer yet"
		switch {
		case node != nil && progressOf(node, r.shard) != "":
			text = progressOf(node, r.shard)
			a[r] = now
		case node == nil && !known, node != nil && hasNoCopy(node, r.shard):
			continue
		case !known:
			a[r] = now
		case now.Sub(since) > times.ReplicaPatience:
			return nil, newError("scan", "", ErrUnavailable, fmt.Errorf("the replica of %v may hold the latest copy, and has not answered for %v although its node ran: "+
				"see `anode status`, and try again; to do without that copy, stop the node first", r, times.ReplicaPatience))
		}
		waiting = append(waiting, fmt.Sprintf("%v: %s", r, text))
	}
	return waiting, nil
}
