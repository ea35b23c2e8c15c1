package overview

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/anodekv/anode/internal/printable"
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
	colours         = map[State]string{Down: red, Unknown: yellow, Degraded: yellow, Restoring: yellow}
	severityColours = map[admin.Severity]string{admin.Failure: red, admin.Passing: yellow,
		admin.Warning: yellow}
)

// Table returns the lines of a table with a row for each shard, the header first.
func (c *Cluster) Table(paint Paint) []string {
	rows := []string{"SHARD\tLEADER\tREPLICAS\tKEYS\tSTATE"}
	resharded := c.Shard(0).Slots != nil
	if resharded {
		rows[0] = "SHARD\tLEADER\tREPLICAS\tKEYS\tSLOTS\tSTATE"
	}
	for i := range c.Shards {
		s := &c.Shards[i]
		leader, keys := s.leaderAndKeys()
		if slots := cmp.Or(s.Slots, &Slots{}); resharded {
			keys += "\t" + SlotChange(slots.Owned, slots.Wanted)
		}
		rows = append(rows, fmt.Sprintf("%d\t%s\t%s\t%s\t%s",
			s.Shard, leader, printable.Line(s.replicas()), keys, printable.Line(s.Words()+s.changeWords()+s.slotWords())))
	}
	rows = Align(rows)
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
	return cmp.Or(printable.Line(s.Leader), "-"), thousands(s.Keys)
}

// Align aligns the columns of rows, which tabs separate.
func Align(rows []string) []string {
	var b strings.Builder
	t := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, strings.Join(rows, "\n"))
	_ = t.Flush() // it writes to memory
	return strings.Split(strings.TrimSuffix(b.String(), "\n"), "\n")
}

// replicas lists the replicas by the names of their nodes.
func (s *Shard) replicas() string {
	sorted := slices.SortedFunc(slices.Values(s.Replicas), func(a, b Replica) int { return compareNames(a.Node, b.Node) })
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
	if s.Full {
		return strings.TrimSuffix("FULL; "+s.stateWords(), "; ok")
	}
	return s.stateWords()
}

func (s *Shard) stateWords() string {
	switch {
	case s.State == OK:
		return "ok"
	case s.State == Restoring:
		return "closed by a restore"
	case s.State == Degraded && s.Survives > 0:
		return fmt.Sprintf("degraded: survives %d more", s.Survives)
	case s.State == Degraded:
		return "degraded: 1 more failure stops it"
	case s.forms() && s.Seconds == 0:
		return "new: " + causes[admin.CauseForming]
	case s.Seconds > 0:
		return s.Cause + " for " + Duration(s.Seconds)
	}
	return s.Cause
}

// changeWords names the nodes that are to join and leave the shard.
func (s *Shard) changeWords() string {
	if s.Change == nil {
		return ""
	}
	return strings.TrimSuffix("; changing: "+Difference(s.Members(), s.Change.Wanted), ": ")
}

// Lines returns the problems, the changes of members and what the loss of a zone would stop, in
// lines of a width, or in one line each if width is 0.
func (c *Cluster) Lines(paint Paint, width int) (lines []string) {
	add := func(colour, label, text string) {
		label = printable.Line(label)
		one := []string{label + " " + printable.Line(text)}
		if width > 0 {
			one = wrap(one[0], width)
		}
		one[0] = paint.in(colour, label) + strings.TrimPrefix(one[0], label)
		lines = append(lines, one...)
	}
	for i := range c.Problems {
		p := &c.Problems[i]
		add(severityColours[p.Severity], string(p.Severity)+":", p.String())
	}
	for _, text := range append(c.Changes(), c.Moves()...) {
		add("", "change:", text)
	}
	for _, h := range c.Handovers {
		add("", "leaders:", h.String())
	}
	for _, text := range c.zoneLines() {
		add("", "zones:", text)
	}
	for _, text := range c.zoneDoubts() {
		add(severityColours[admin.Warning], "zones:", text)
	}
	if text := c.durabilityLine(); text != "" {
		add(severityColours[admin.Warning], "durability:", text)
	}
	if text, warn := c.encryptionLine(); warn {
		add(severityColours[admin.Warning], "encryption:", text)
	} else if text != "" {
		add("", "encryption:", text)
	}
	if text := c.usersLine(); text != "" {
		add(severityColours[admin.Warning], "users:", text)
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
		case s.forms(): // no client needs it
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
		case c.silent(n.Node) && n.retired():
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
			all = append(all, fmt.Sprintf("%s %s not %s", List(nodes), Plural(len(nodes), one, more), what))
		}
	}
	if len(down) > 0 {
		all = append(all, fmt.Sprintf("%s of %d %s not serve", ShardList(down), len(c.Shards), Plural(len(down), "does", "do")))
	}
	if full := c.which(func(s *Shard) bool { return s.Full && !s.forms() }); len(full) > 0 {
		all = append(all, ShardList(full)+Plural(len(full), " is full", " are full"))
	}
	if closed := c.which(func(s *Shard) bool { return s.Restoring }); len(closed) > 0 {
		all = append(all, ShardList(closed)+Plural(len(closed), " is", " are")+" closed by a restore that has not ended")
	}
	say(silent, "does", "do", "answer")
	say(unreported, "does", "do", "report")
	if len(down) == 0 {
		say(unready, "is", "are", "ready")
	}
	if len(critical) > 0 {
		all = append(all, "1 more failure stops "+ShardList(critical))
	}
	if len(all) == 0 {
		shards := len(c.Shards) - len(c.which((*Shard).empty))
		all = append(all, fmt.Sprintf("ok: %d %s, %d %s; %s",
			len(c.Nodes), Plural(len(c.Nodes), "node", "nodes"), shards,
			Plural(shards, "shard", "shards"), spare(survives)))
	}
	if ids := c.which(func(s *Shard) bool { return s.Change != nil }); len(ids) > 0 {
		all = append(all, "the members of "+ShardList(ids)+" change")
	}
	if c.SlotsAwaited > 0 {
		all = append(all, SlotCount(c.SlotsAwaited)+" left to move")
	}
	return printable.Line(strings.Join(all, "; "))
}

func spare(survives int) string {
	if survives < 1 {
		return "a failure stops a shard, because it has one replica"
	}
	return fmt.Sprintf("every shard survives %d %s", survives, Plural(survives, "failure", "failures"))
}

// thousands formats a number with separators.
func thousands(n int64) string {
	s := strconv.FormatInt(n, 10)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

// Bytes formats a size with two or three digits.
func Bytes(n int64) string {
	const units = "kMGTPE"
	if n < 1000 {
		return fmt.Sprintf("%d B", n)
	}
	v, unit := float64(n)/1000, 0
	for ; v >= 999.5 && unit < len(units)-1; unit++ {
		v /= 1000
	}
	if v < 9.95 {
		return fmt.Sprintf("%.1f %cB", v, units[unit])
	}
	return fmt.Sprintf("%.0f %cB", v, units[unit])
}
