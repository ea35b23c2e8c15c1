package overview

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/anodekv/anode/cmd/anode/internal/statement"
	"github.com/anodekv/anode/shard/status"
)

// Load says who has made the load of the last seconds. Each list has the largest first.
type Load struct {
	Users []Source  `json:"users"`
	Hosts []Source  `json:"hosts"`
	Keys  []BusyKey `json:"keys"`
}

// Source is a user or a host.
type Source struct {
	Name     string `json:"name"`
	Requests uint64 `json:"requests_per_s"`
	Bytes    uint64 `json:"bytes_per_s"`
	// HoldsUp is how many requests wait for its transactions, on average.
	HoldsUp float64 `json:"holds_up"`
	// With has the hosts of a user, or the users at a host.
	With []string `json:"with"`
}

// BusyKey is a key that is often read or written. Key is quoted as by `anode scan`.
type BusyKey struct {
	Key       string `json:"key"`
	Shard     uint32 `json:"shard"`
	PerSecond uint64 `json:"per_s"`
}

// AddLoad sets Load from the reports of the nodes.
func (c *Cluster) AddLoad() {
	l := &Load{Users: []Source{}, Hosts: []Source{}, Keys: []BusyKey{}}
	for i := range c.Nodes {
		for _, row := range c.Nodes[i].report.Clients {
			l.Users, l.Hosts = addSource(l.Users, row.User, row.Host, &row), addSource(l.Hosts, row.Host, row.User, &row)
		}
		for _, k := range c.Nodes[i].report.BusyKeys {
			l.Keys = append(l.Keys, BusyKey{statement.Quote(string(k.Key)), k.Shard, k.PerSecond})
		}
	}
	sortSources(l.Users)
	sortSources(l.Hosts)
	slices.SortStableFunc(l.Keys, func(a, b BusyKey) int { return cmp.Compare(b.PerSecond, a.PerSecond) })
	c.Load = l
}

func addSource(all []Source, name, with string, row *status.Client) []Source {
	if name == "" {
		return all
	}
	i := slices.IndexFunc(all, func(s Source) bool { return s.Name == name })
	if i < 0 {
		i, all = len(all), append(all, Source{Name: name, With: []string{}})
	}
	s := &all[i]
	s.Requests, s.Bytes, s.HoldsUp = s.Requests+row.Requests, s.Bytes+row.Bytes, s.HoldsUp+time.Duration(row.Waited).Seconds()
	if at, listed := slices.BinarySearch(s.With, with); with != "" && !listed {
		s.With = slices.Insert(s.With, at, with)
	}
	return all
}

// sortSources orders by the figure in which a source comes nearest to the largest. So the first
// three have the most requests, the most bytes, and the most waiters unless those are few.
func sortSources(all []Source) {
	most := Source{Requests: 1, Bytes: 1, HoldsUp: 0.1}
	for _, s := range all {
		most.Requests, most.Bytes, most.HoldsUp = max(most.Requests, s.Requests), max(most.Bytes, s.Bytes), max(most.HoldsUp, s.HoldsUp)
	}
	share := func(s Source) float64 {
		return max(float64(s.Requests)/float64(most.Requests), float64(s.Bytes)/float64(most.Bytes), s.HoldsUp/most.HoldsUp)
	}
	slices.SortFunc(all, func(a, b Source) int { return cmp.Or(cmp.Compare(share(b), share(a)), cmp.Compare(a.Name, b.Name)) })
}

// tables returns the tables of the sources and of the keys, with at most n of each kind. But there
// is always room for the user with the most of each figure.
func (l *Load) tables(n int) (lines []string) {
	const figures = 3
	if l == nil {
		return nil
	}
	sources, keys := []string{"LOAD OF\tREQUESTS/S\tBYTES/S\tHOLDS UP\tWITH"}, []string{"READS AND WRITES/S\tSHARD\tKEY"}
	for i, all := range [][]Source{l.Users, l.Hosts} {
		for _, s := range all[:min(len(all), []int{max(n, figures), n}[i])] {
			with := "-"
			if len(s.With) > 0 {
				with = statement.Quote(strings.Join(s.With, ","))
			}
			sources = append(sources, fmt.Sprintf("%s %s\t%s\t%s\t%.1f\t%s", []string{"user", "host"}[i], statement.Quote(s.Name),
				thousands(int64(s.Requests)), Bytes(int64(s.Bytes)), s.HoldsUp, with))
		}
	}
	for _, k := range l.Keys[:min(len(l.Keys), n)] {
		keys = append(keys, fmt.Sprintf("%s\t%d\t%s", thousands(int64(k.PerSecond)), k.Shard, k.Key))
	}
	for _, rows := range [][]string{sources, keys} {
		if len(rows) > 1 {
			lines = append(append(lines, ""), Align(rows)...)
		}
	}
	return lines
}
