package overview

import (
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/shard/status"
	"github.com/anodekv/anode/txn/topology"
)

// joined is [world] with a fourth node that has no replicas.
func joined() *client.ClusterStatus {
	s := world()
	s.Topology.Nodes = append(s.Topology.Nodes, topology.Node{Name: "n4", Host: "10.0.0.4", Port: 7000})
	s.Nodes = append(s.Nodes, client.NodeStatus{Node: &status.Node{Name: "n4"}})
	everyNode(s, func(n *status.Node) { n.Level, n.DiskFree = 9, 5e9 })
	for g := range 2 {
		everyReplica(s, g, func(r *status.Replica) { r.Members = []string{"n1", "n2", "n3"} })
	}
	return s
}

func everyNode(s *client.ClusterStatus, edit func(*status.Node)) {
	for _, n := range s.Nodes {
		edit(n.Node)
	}
}

func everyReplica(s *client.ClusterStatus, g int, edit func(*status.Replica)) {
	for _, n := range s.Nodes[:3] {
		edit(&n.Replicas[g])
	}
}

// replaces lets n4 replace n3 in a shard.
func replaces(s *client.ClusterStatus, g int, waits status.Wait, nodes ...string) {
	everyReplica(s, g, func(r *status.Replica) {
		r.Change = status.Change{Wanted: []string{"n1", "n2", "n4"}, Waits: waits, Nodes: nodes}
	})
}

func inZones(s *client.ClusterStatus, zones ...string) {
	everyNode(s, func(n *status.Node) {
		for i, nodes := range zones {
			n.Zones = append(n.Zones, status.Zone{Name: string(rune('a' + i)), Nodes: strings.Fields(nodes)})
		}
	})
}

func TestChangesAndZones(t *testing.T) {
	const healthy = "ok: 4 nodes, 2 shards; every shard survives 1 failure"
	for name, c := range map[string]struct {
		happens func(*client.ClusterStatus)
		ok      bool
		want    []string // lines of status and of the list of nodes
	}{
		"a node without replicas": {func(*client.ClusterStatus) {}, true, []string{healthy, "n4 10.0.0.4:7000 - 0 0 0 B - 5.0 GB ready"}},
		"a node copies one shard after the other": {func(s *client.ClusterStatus) {
			replaces(s, 0, status.WaitCopy, "n4")
			replaces(s, 1, status.WaitAnswer, "n4")
			s.Nodes[3].Learners = []status.Learner{{Shard: 0, Copied: 45, Total: 100}}
		}, true, []string{"0 n1 n1 n2 n3 25,012 ok; changing: +n4 -n3", "change: shard 0: copies to n4 (45 %)", "change: shard 1: waits for a copy at n4",
			healthy + "; the members of shards 0-1 change", "n4 10.0.0.4:7000 - 0 0 0 B - 5.0 GB ready, copying"}},
		"the new node is down": {func(s *client.ClusterStatus) {
			replaces(s, 0, status.WaitAnswer, "n4")
			silence(s, 4)
		}, false, []string{"change: shard 0: waits for an answer of n4", "n4 does not answer; the members of shard 0 change"}},
		"the next members take over": {func(s *client.ClusterStatus) {
			replaces(s, 0, status.WaitSwitch)
			everyReplica(s, 0, func(r *status.Replica) { r.Serving, r.Led = false, false })
		}, true, []string{"0 - n1 n2 n3 25,012 ok; changing: +n4 -n3", "change: shard 0: the next members take over"}},
		"a change hides no failure": {func(s *client.ClusterStatus) {
			replaces(s, 0, status.WaitLeader)
			for i := 1; i <= 3; i++ {
				without(s, i, 0, "no_leader")
			}
		}, false, []string{"0 - n1 n2 n3 - NO LEADER for 12 s; changing: +n4 -n3"}},
		"one report is from after the change": {func(s *client.ClusterStatus) {
			r := &s.Nodes[1].Replicas[0]
			r.View, r.Members = 1<<32, []string{"n1", "n2", "n4"}
			s.Nodes[3].Learners = []status.Learner{{Shard: 0, Ready: true}}
		}, true, []string{"0 n1 n1 n2 n4 25,012 ok", healthy}},
		"a drained node is switched off": {func(s *client.ClusterStatus) {
			everyNode(s, func(n *status.Node) { n.Drained = []string{"n4"} })
			silence(s, 4)
		}, true, []string{"warning: n4 is drained, and does not answer: if it is gone for good, run `anode node remove n4`", healthy,
			"n4 10.0.0.4:7000 - 0 0 - - - silent, drained"}},
		"it is switched off too early": {func(s *client.ClusterStatus) {
			everyNode(s, func(n *status.Node) { n.Drained = []string{"n3"} })
			silence(s, 3)
		}, false, []string{"n3 does not answer; 1 more failure stops shards 0-1"}},
		"three zones": {func(s *client.ClusterStatus) { inZones(s, "n1 n4", "n2", "n3") }, true, []string{"zones: every shard survives the loss of any one zone"}},
		"two zones":   {func(s *client.ClusterStatus) { inZones(s, "n1 n2", "n3 n4") }, true, []string{"zones: the loss of zone a (n1 n2) would stop shards 0-1"}},
		"three zones, and one node is down": {func(s *client.ClusterStatus) {
			inZones(s, "n1", "n2", "n3")
			silence(s, 3)
		}, false, []string{"zones: the loss of zone a (n1) would stop shards 0-1", "zones: the loss of zone b (n2) would stop shards 0-1"}},
	} {
		s := joined()
		c.happens(s)
		v := New(s)
		got := slices.Concat(v.Table(false), v.Lines(false, 0), []string{v.Verdict()}, v.NodeTable())
		for i := range got {
			got[i] = strings.Join(strings.Fields(got[i]), " ")
		}
		if v.OK != c.ok || slices.ContainsFunc(c.want, func(line string) bool { return !slices.Contains(got, line) }) {
			t.Errorf("%s: ok is %v, and the lines are\n%s\nwant\n%s", name, v.OK, strings.Join(got, "\n"), strings.Join(c.want, "\n"))
		}
		v.Rates(New(s), 1e9)
		screen := strings.Join(v.Screen(100, 30, false), "\n")
		for _, line := range v.Changes() {
			if !strings.Contains(screen, line) {
				t.Errorf("%s: top does not show %q", name, line)
			}
		}
	}
}
