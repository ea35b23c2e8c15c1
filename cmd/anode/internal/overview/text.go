package overview

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/anodekv/anode/shard/admin"
)

// Colours of a terminal.
const (
	red    = "\x1b[1;31m"
	yellow = "\x1b[33m"
	green  = "\x1b[32m"
	plain  = "\x1b[0m"
)

// Paint colours the lines of a text if on is set.
type Paint bool

func (on Paint) in(colour, text string) string {
	if !on || colour == "" || text == "" {
		return text
	}
	return colour + text + plain
}

var (
	colours         = map[State]string{Down: red, Unknown: yellow, Degraded: yellow}
	severityColours = map[admin.Severity]string{admin.Failure: red, admin.Passing: yellow,
		admin.Warning: yellow}
)

// Table returns the lines of a table with a row for each shard, the header first.
func (c *Cluster) Table(paint Paint) []string {
	rows := []string{"SHARD\tLEADER\tREPLICAS\tKEYS\tSTATE"}
	for i := range c.Shards {
		s := &c.Shards[i]
		leader, keys := s.leaderAndKeys()
		rows = append(rows, fmt.Sprintf("%d\t%s\t%s\t%s\t%s",
			s.Shard, leader, s.replicas(), keys, s.Words()))
	}
	rows = align(rows)
	for i := range c.Shards {
		rows[i+1] = paint.in(colours[c.Shards[i].State], rows[i+1])
	}
	return rows
}

// leaderAndKeys returns these columns of a table.
func (s *Shard) leaderAndKeys() (leader, keys string) {
	if s.leading == nil {
		return "-", "-"
	}
	return s.Leader, thousands(s.Keys)
}

// align aligns the columns of rows, which tabs separate.
func align(rows []string) []string {
	var b strings.Builder
	t := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, strings.Join(rows, "\n"))
	_ = t.Flush() // it writes to memory
	return strings.Split(strings.TrimSuffix(b.String(), "\n"), "\n")
}

// replicas lists the replicas by the names of their nodes.
func (s *Shard) replicas() string {
	sorted := slices.SortedFunc(slices.Values(s.Replicas), func(a, b Replica) int {
		// n9 comes before n10
		return cmp.Or(cmp.Compare(len(a.Node), len(b.Node)), cmp.Compare(a.Node, b.Node))
	})
	var all []string
	for _, r := range sorted {
		if r.Status != takesPart {
			r.Node += "(" + r.Status + ")"
		}
		all = append(all, r.Node)
	}
	return strings.Join(all, " ")
}

// Words says how the shard is, in a few words.
func (s *Shard) Words() string {
	switch {
	case s.State == OK:
		return "ok"
	case s.State == Degraded && s.Survives > 0:
		return fmt.Sprintf("degraded: survives %d more", s.Survives)
	case s.State == Degraded:
		return "degraded: 1 more failure stops it"
	case s.Seconds > 0:
		return s.Cause + " for " + duration(s.Seconds)
	}
	return s.Cause
}

// Lines returns the problems, in lines of a width, or in one line each if width is 0.
func (c *Cluster) Lines(paint Paint, width int) (lines []string) {
	for i := range c.Problems {
		p := &c.Problems[i]
		severity := string(p.Severity) + ":"
		one := []string{severity + " " + p.String()}
		if width > 0 {
			one = wrap(one[0], width)
		}
		one[0] = paint.in(severityColours[p.Severity], severity) + strings.TrimPrefix(one[0], severity)
		lines = append(lines, one...)
	}
	return lines
}

// Verdict sums up the state of the cluster.
func (c *Cluster) Verdict() string {
	var down, critical []uint32
	var silent, unreported, unready []string
	survives := -1 // of all shards
	for i := range c.Shards {
		switch s := &c.Shards[i]; {
		case s.State == Unknown: // its nodes are named
		case s.State == Down:
			down = append(down, s.Shard)
		case s.State == Degraded && s.Survives == 0:
			critical = append(critical, s.Shard)
		case survives < 0 || s.Survives < survives:
			survives = s.Survives
		}
	}
	for i := range c.Nodes {
		switch n := &c.Nodes[i]; {
		case c.silent(n.Node):
			silent = append(silent, n.Node)
		case n.Error != "":
			unreported = append(unreported, n.Node)
		case !n.Ready:
			unready = append(unready, n.Node)
		}
	}
	var all []string
	say := func(nodes []string, one, more, what string) {
		if len(nodes) > 0 {
			all = append(all, fmt.Sprintf("%s %s not %s", list(nodes), plural(len(nodes), one, more), what))
		}
	}
	if len(down) > 0 {
		all = append(all, fmt.Sprintf("%s of %d %s not serve", shardList(down), len(c.Shards), plural(len(down), "does", "do")))
	}
	say(silent, "does", "do", "answer")
	say(unreported, "does", "do", "report")
	if len(down) == 0 {
		say(unready, "is", "are", "ready")
	}
	if len(critical) > 0 {
		all = append(all, "1 more failure stops "+shardList(critical))
	}
	if len(all) > 0 {
		return strings.Join(all, "; ")
	}
	return fmt.Sprintf("ok: %d %s, %d %s; %s",
		len(c.Nodes), plural(len(c.Nodes), "node", "nodes"), len(c.Shards),
		plural(len(c.Shards), "shard", "shards"), spare(survives))
}

func spare(survives int) string {
	if survives < 1 {
		return "a failure stops a shard, because it has one replica"
	}
	return fmt.Sprintf("every shard survives %d %s", survives, plural(survives, "failure", "failures"))
}

// thousands formats a number with separators.
func thousands(n int64) string {
	s := strconv.FormatInt(n, 10)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}
