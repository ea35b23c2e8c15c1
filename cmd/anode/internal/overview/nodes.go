package overview

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/anodekv/anode/internal/printable"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/status"
)

// Zone is a set of nodes that can fail together.
type Zone struct {
	Zone  string   `json:"zone"`
	Nodes []string `json:"nodes"`
	// Stops are the shards that serve now, and would not without the zone.
	Stops []uint32 `json:"stops"`
}

// latest returns the newest of the reports with the latest plan.
func (c *Cluster) latest() *status.Node {
	latest := &status.Node{}
	for i := range c.Nodes {
		r := c.Nodes[i].report.Node
		if r.Level != 0 && (latest.Level == 0 || r.Plan > latest.Plan || r.Plan == latest.Plan && r.Age < latest.Age) {
			latest = r
		}
	}
	return latest
}

// place gives the nodes their zones, and marks the drained ones. Every node reports that of all, so
// it is known of the silent ones, too.
func (c *Cluster) place(latest *status.Node) {
	for i := range c.Nodes {
		n := &c.Nodes[i]
		n.Drained = slices.Contains(latest.Drained, n.Node)
		for _, z := range slices.Concat(latest.Zones, n.report.Zones) {
			if slices.Contains(z.Nodes, n.Node) {
				n.Zone = z.Name
			}
		}
		for j := range c.Shards {
			if s := &c.Shards[j]; slices.Contains(s.Members(), n.Node) {
				n.Replicas++
				if s.Leader == n.Node {
					n.Leads++
				}
			}
		}
	}
}

// retired reports whether the node is drained and has no replicas left. It may be switched off.
func (n *Node) retired() bool { return n.Drained && n.Replicas == 0 }

// zones returns the zones by name, and what the loss of each would stop.
func (c *Cluster) zones() (all []Zone) {
	for i := range c.Nodes {
		n := &c.Nodes[i]
		if n.Zone == "" {
			continue
		}
		at := slices.IndexFunc(all, func(z Zone) bool { return z.Zone == n.Zone })
		if at < 0 {
			at, all = len(all), append(all, Zone{Zone: n.Zone, Stops: []uint32{}})
		}
		all[at].Nodes = append(all[at].Nodes, n.Node)
	}
	slices.SortFunc(all, func(a, b Zone) int { return cmp.Compare(a.Zone, b.Zone) })
	for i := range all {
		all[i].Stops = append(all[i].Stops, c.stoppedWithout(all[i].Nodes)...)
	}
	return all
}

// stoppedWithout returns the shards that serve now, and would not without some nodes.
func (c *Cluster) stoppedWithout(nodes []string) []uint32 {
	return c.which(func(s *Shard) bool { return s.Serves() && !s.servesWithout(nodes) })
}

// durabilityLine says which nodes have which durability, if they differ. Otherwise it is empty.
func (c *Cluster) durabilityLine() string {
	nodes, windows := map[string][]string{}, map[string][]string{}
	for i := range c.Nodes {
		n := &c.Nodes[i]
		if n.Error == "" && n.report.Durability != "" {
			nodes[n.report.Durability] = append(nodes[n.report.Durability], n.Node)
		}
		if window := fmt.Sprint("loss-window ", time.Duration(n.report.LossWindow)); n.report.LossWindow != 0 {
			windows[window] = append(windows[window], n.Node)
		}
	}
	if len(nodes) < 2 {
		nodes = windows
	}
	if len(nodes) < 2 {
		return ""
	}
	var parts []string
	for _, durability := range slices.Sorted(maps.Keys(nodes)) {
		parts = append(parts, durability+" at "+List(Sorted(nodes[durability])))
	}
	return strings.Join(parts, "; ") + "; give all nodes the same, or writes are only as safe as with the weakest"
}

func (s *Shard) servesWithout(nodes []string) bool {
	left := 0
	for _, r := range s.Replicas {
		if r.TakesPart() && !slices.Contains(nodes, r.Node) {
			left++
		}
	}
	return left >= wire.Majority(len(s.Replicas))
}

// zoneLines says what the loss of each zone would stop.
func (c *Cluster) zoneLines() (lines []string) {
	for _, z := range c.Zones {
		if len(z.Stops) > 0 {
			lines = append(lines, fmt.Sprintf("the loss of zone %s (%s) would stop %s", z.Zone, strings.Join(Sorted(z.Nodes), " "), ShardList(z.Stops)))
		}
	}
	for i := range c.Nodes {
		n := &c.Nodes[i]
		if stops := c.stoppedWithout([]string{n.Node}); len(c.Zones) > 0 && n.Zone == "" && len(stops) > 0 {
			lines = append(lines, fmt.Sprintf("the loss of %s, which has no zone, would stop %s", n.Node, ShardList(stops)))
		}
	}
	if len(lines) == 0 && len(c.Zones) > 0 && !slices.ContainsFunc(c.Shards, func(s Shard) bool { return !s.Serves() }) {
		return []string{"every shard survives the loss of any one zone"}
	}
	return lines
}

// zoneDoubts names what looks like a mistake in the zones. It would make the loss of one seem
// harmless.
func (c *Cluster) zoneDoubts() (lines []string) {
	var without []string
	for i := range c.Nodes {
		if n := &c.Nodes[i]; len(c.Zones) > 0 && n.Zone == "" && !n.retired() {
			without = append(without, n.Node)
		}
	}
	if len(without) > 0 {
		lines = append(lines, fmt.Sprintf("%s %s no zone, which counts as one of its own: set zone", List(Sorted(without)), Plural(len(without), "has", "have")))
	}
	plain := strings.NewReplacer("-", "", "_", "", " ", "", ".", "").Replace
	for i, a := range c.Zones {
		for _, b := range c.Zones[i+1:] {
			if strings.EqualFold(plain(a.Zone), plain(b.Zone)) {
				lines = append(lines, fmt.Sprintf("%q and %q count as two zones: if they are one, write it in the same way", a.Zone, b.Zone))
			}
		}
	}
	return lines
}

// NodeTable returns the lines of a table with a row for each node, the header first.
func (c *Cluster) NodeTable() []string {
	rows := []string{"NODE\tADDRESS\tZONE\tREPLICAS\tLEADS\tDATA\tROOM\tDISK FREE\tSTATE"}
	for _, n := range slices.SortedFunc(slices.Values(c.Nodes), func(a, b Node) int { return compareNames(a.Node, b.Node) }) {
		data, room, disk := "-", "-", "-"
		if n.Error == "" {
			data = Bytes(n.Data)
		}
		if n.DataLimit > 0 {
			room = Bytes(max(0, n.DataLimit-n.Data))
		}
		if n.DiskFree != nil {
			disk = Bytes(*n.DiskFree)
		}
		rows = append(rows, printable.Sprintf("%s\t%s\t%s\t%d\t%d\t%s\t%s\t%s\t%s", n.Node, cmp.Or(n.Address, "-"), cmp.Or(n.Zone, "-"), n.Replicas, n.Leads,
			data, room, disk, c.stateOf(&n)))
	}
	return Align(rows)
}

func (c *Cluster) stateOf(n *Node) string {
	state := "ready"
	switch {
	case c.silent(n.Node):
		state = silent
	case n.Error != "":
		state = unknown
	case !n.Ready:
		state = "not ready"
	}
	switch {
	case n.retired():
		return state + ", drained"
	case n.Drained:
		return state + ", draining"
	case len(n.report.Learners) > 0:
		return state + ", copying"
	}
	return state
}

// Sorted returns the names of nodes in the order in which people count: n9 comes before n10.
func Sorted(names []string) []string { return slices.SortedFunc(slices.Values(names), compareNames) }

func compareNames(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b)) }
