package overview

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/anodekv/anode/cmd/anode/internal/statement"
	"github.com/anodekv/anode/internal/printable"
)

// maxRows is how many users, hosts, busy keys and contended keys a screen shows at most.
const maxRows = 5

// Screen returns the lines of `anode top`. They fit a terminal of that size: shards that do not
// serve come first, and what does not fit is left out.
func (c *Cluster) Screen(width, height int, paint Paint) []string {
	verdict, colour := c.Verdict(), green
	switch {
	case slices.ContainsFunc(c.Shards, func(s Shard) bool { return s.State == Down && !s.forms() }):
		colour = red
	case !c.OK:
		colour = yellow
	}
	lines := []string{cut(c.title(), width), paint.in(colour, cut(verdict, width)), ""}
	// The other tables shrink until the shards have a quarter of the screen.
	least := max(min(len(c.Shards)+1, height/4), 2)
	below := c.belowShards(width, maxRows)
	for rows := maxRows - 1; rows > 0 && len(lines)+least+len(below) > height; rows-- {
		below = c.belowShards(width, rows)
	}
	room := height - len(lines) - len(below)
	if room < least { // there are many problems
		room = max(height/2, 2)
	}
	lines = append(lines, c.trafficTable(width, room, paint)...)
	for _, line := range below {
		lines = append(lines, cut(line, width))
	}
	return lines[:min(len(lines), max(0, height))]
}

// belowShards returns the problems, and the other tables with so many rows of each kind.
func (c *Cluster) belowShards(width, rows int) (below []string) {
	for _, part := range [][]string{c.contended(rows), c.Lines(false, width)} {
		if len(part) > 0 {
			below = append(append(below, ""), part...)
		}
	}
	return append(below, c.Load.tables(rows)...)
}

func (c *Cluster) title() string {
	var reads, writes float64
	for i := range c.Shards {
		if t := c.Shards[i].Traffic; t != nil {
			reads, writes = reads+t.Reads, writes+t.Writes
		}
	}
	return fmt.Sprintf("anode cluster %d    %s reads/s  %s writes/s    q: quit",
		c.Cluster, thousands(int64(reads)), thousands(int64(writes)))
}

// trafficTable returns a header and a row for each shard, or at most room lines.
func (c *Cluster) trafficTable(width, room int, paint Paint) []string {
	shards := slices.Clone(c.Shards)
	rank := []State{Down, Unknown, Degraded, Restoring, OK}
	slices.SortStableFunc(shards, func(a, b Shard) int {
		return cmp.Compare(slices.Index(rank, a.State), slices.Index(rank, b.State))
	})
	rows := []string{"SHARD\tLEADER\tKEYS\tREADS/S\tP99\tWRITES/S\tP99\tCONFL/S\tSTATE"}
	for i := range shards {
		s := &shards[i]
		leader, keys := s.leaderAndKeys()
		t := "-\t-\t-\t-\t-"
		if r := s.Traffic; r != nil {
			t = fmt.Sprintf("%s\t%s\t%s\t%s\t%s",
				thousands(int64(r.Reads)), latency(r.ReadP99), thousands(int64(r.Writes)),
				latency(r.WriteP99), thousands(int64(r.Conflicts)))
		}
		state := s.Words()
		switch {
		case s.State == Degraded:
			state = string(Degraded)
		case s.State != OK:
		case s.Change != nil:
			state = "changing"
		case s.moving():
			state = "slots move"
		case s.empty():
			state = "empty"
		}
		rows = append(rows, fmt.Sprintf("%d\t%s\t%s\t%s\t%s", s.Shard, leader, keys, t, printable.Line(state)))
	}
	more := ""
	if len(rows) > room {
		more = fmt.Sprintf("and %d more shards", len(rows)-room+1)
		rows = rows[:room-1]
	}
	rows = Align(rows)
	for i := range rows {
		rows[i] = cut(rows[i], width)
		if i > 0 {
			rows[i] = paint.in(colours[shards[i-1].State], rows[i])
		}
	}
	if more != "" {
		rows = append(rows, more)
	}
	return rows
}

// contended returns a table of the keys with the most conflicts and waits, or nothing.
func (c *Cluster) contended(most int) []string {
	type row struct {
		Key
		shard uint32
	}
	var all []row
	for i := range c.Shards {
		if t := c.Shards[i].Traffic; t != nil {
			for _, k := range t.Contended {
				all = append(all, row{k, c.Shards[i].Shard})
			}
		}
	}
	if len(all) == 0 {
		return nil
	}
	slices.SortStableFunc(all, func(a, b row) int { return cmp.Compare(b.PerMinute, a.PerMinute) })
	rows := []string{"CONFLICTS AND WAITS/MIN\tSHARD\tKEY"}
	for _, r := range all[:min(len(all), most)] {
		rows = append(rows, fmt.Sprintf("%s\t%d\t%s",
			thousands(int64(r.PerMinute)), r.shard, statement.Quote(r.Key.Key)))
	}
	return Align(rows)
}

// cut shortens a line to a width.
func cut(line string, width int) string {
	if utf8.RuneCountInString(line) <= width {
		return line
	}
	return string([]rune(line)[:max(0, width-1)]) + "…"
}

// wrap breaks a text into lines of a width, at spaces.
func wrap(text string, width int) (lines []string) {
	line := ""
	for _, word := range strings.Fields(text) {
		if line != "" && utf8.RuneCountInString(line)+1+utf8.RuneCountInString(word) > width {
			lines = append(lines, line)
			line = " "
		}
		if line != "" {
			line += " "
		}
		line += word
	}
	return append(lines, line)
}
