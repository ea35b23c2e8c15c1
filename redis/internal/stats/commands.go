// Package stats counts the calls, times and errors of the commands of one Redis server.
package stats

import (
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

// stripes is the number of copies of each counter. Connections use different ones, so that cores
// rarely write the same cache line.
const stripes = 8

// Table has the statistics of all commands. It is safe for concurrent use.
type Table struct {
	byName map[string]*Command
	all    []*Command // with the subcommands, ordered by name
	Errors Errors
}

// Command has the counters of a command or a subcommand. Counting takes no lock, and allocates only
// the first time.
type Command struct {
	// Name is like "get" or "config|set".
	Name        string
	subcommands map[string]*Command
	cells       atomic.Pointer[[stripes]cell]
}

type cell struct {
	time, failed, rejected atomic.Int64
	calls                  [buckets]atomic.Int64
}

// NewTable returns a table for some commands. Clients cannot add names, so its size is fixed.
// subcommands has those of each command, separated by spaces.
func NewTable(names []string, subcommands map[string]string) *Table {
	t := &Table{byName: map[string]*Command{}}
	for _, name := range names {
		cmd := &Command{Name: name, subcommands: map[string]*Command{}}
		for sub := range strings.FieldsSeq(subcommands[name]) {
			cmd.subcommands[sub] = &Command{Name: name + "|" + sub}
		}
		t.byName[name] = cmd
		t.all = slices.AppendSeq(append(t.all, cmd), maps.Values(cmd.subcommands))
	}
	slices.SortFunc(t.all, func(a, b *Command) int { return strings.Compare(a.Name, b.Name) })
	return t
}

// Find returns the counters of a call. name must be one of the table. An unknown subcommand counts
// as its command.
func (t *Table) Find(name string, args [][]byte) *Command {
	cmd := t.byName[name]
	if len(cmd.subcommands) > 0 && len(args) > 1 {
		if sub := cmd.subcommands[strings.ToLower(string(args[1]))]; sub != nil {
			return sub
		}
	}
	return cmd
}

func (c *Command) cell(stripe int64) *cell {
	cells := c.cells.Load()
	for ; cells == nil; cells = c.cells.Load() {
		c.cells.CompareAndSwap(nil, new([stripes]cell))
	}
	return &cells[uint64(stripe)%stripes]
}

// Called counts a call. stripe is any number that differs between connections.
func (c *Command) Called(stripe int64, took time.Duration) { c.add(stripe, bucketOf(took), 1, took) }

func (c *Command) add(stripe int64, bucket int, calls int64, took time.Duration) {
	cell := c.cell(stripe)
	cell.calls[bucket].Add(calls)
	cell.time.Add(int64(took))
}

// Failed counts that a call has answered with an error.
func (c *Command) Failed(stripe int64) { c.cell(stripe).failed.Add(1) }

// Rejected counts a command that was refused before it ran. That is no call.
func (c *Command) Rejected(stripe int64) { c.cell(stripe).rejected.Add(1) }

// Summary is the statistics of a command at one time.
type Summary struct {
	Name                    string
	Calls, Failed, Rejected int64
	Time                    time.Duration
	Histogram
}

// Summaries returns the statistics of the commands that were used, ordered by name.
func (t *Table) Summaries() (all []Summary) {
	for _, cmd := range t.all {
		if cells := cmd.cells.Load(); cells != nil {
			all = append(all, summarize(cmd.Name, cells))
		}
	}
	return all
}

// Calls returns the number of calls of all commands.
func (t *Table) Calls() (sum int64) {
	for _, cmd := range t.all {
		if cells := cmd.cells.Load(); cells != nil {
			sum += summarize(cmd.Name, cells).Calls
		}
	}
	return sum
}

func summarize(name string, cells *[stripes]cell) Summary {
	s := Summary{Name: name}
	for i := range cells {
		cell := &cells[i]
		s.Time += time.Duration(cell.time.Load())
		s.Failed += cell.failed.Load()
		s.Rejected += cell.rejected.Load()
		for b := range cell.calls {
			n := cell.calls[b].Load()
			s.Histogram[b] += n
			s.Calls += n
		}
	}
	return s
}

// Reset sets all statistics to zero.
func (t *Table) Reset() {
	for _, cmd := range t.all {
		cmd.cells.Store(nil)
	}
	t.Errors.reset()
}
