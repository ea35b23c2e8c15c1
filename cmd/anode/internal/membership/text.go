package membership

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/anodekv/anode/cmd/anode/internal/overview"
	"github.com/anodekv/anode/internal/printable"
)

// Lines returns the proposal as an operator reads it.
func (p *Proposal) Lines() (lines []string) {
	if len(p.Moves) > 0 && p.Action != Undrain {
		lines = append(p.moveTable(), "")
	}
	if p.Resharding != nil {
		lines = slices.Concat(lines, p.Resharding.table(), []string{""})
	}
	if len(lines) > 0 {
		lines = slices.Concat(lines, p.loadTable(), []string{""})
	}
	for _, note := range p.Notes {
		lines = append(lines, "note: "+note)
	}
	for _, warning := range p.Warnings {
		lines = append(lines, "warning: "+warning)
	}
	if summary := p.summary(); summary != "" {
		lines = append(lines, summary)
	}
	return lines
}

func (p *Proposal) moveTable() []string {
	rows := []string{"SHARD\tMEMBERS\tCHANGE\tSIZE"}
	for _, m := range p.Moves {
		rows = append(rows, printable.Sprintf("%d\t%s\t%s\t%s", m.Shard, strings.Join(overview.Sorted(m.Members), " "), overview.Difference(m.Members, m.Wanted),
			overview.Bytes(m.Bytes)))
	}
	return overview.Align(rows)
}

func (p *Proposal) loadTable() []string {
	rows := []string{"NODE\tZONE\tREPLICAS"}
	for _, l := range p.Loads {
		count := fmt.Sprint(l.Now)
		if l.Wanted != l.Now {
			count += fmt.Sprint(" -> ", l.Wanted)
		}
		rows = append(rows, printable.Sprintf("%s\t%s\t%s", l.Node, cmp.Or(l.Zone, "-"), count))
	}
	return overview.Align(rows)
}

// summary says in one line what will happen. It is empty if nothing will.
func (p *Proposal) summary() string {
	var all []string
	if n := len(p.Moves); n > 0 && p.Action != Undrain {
		all = append(all, fmt.Sprintf("change the members of %d %s", n, overview.Plural(n, "shard", "shards")))
		if p.Copies > 0 {
			all = append(all, fmt.Sprintf("copy %d %s (%s)", p.Copies, overview.Plural(p.Copies, "replica", "replicas"), overview.Bytes(p.Bytes)))
		}
	}
	if p.Resharding != nil {
		all = append(all, p.Resharding.summary())
	}
	switch {
	case p.Action == Remove && len(p.Nodes) > 0:
		all = append(all, "remove "+nodeList(p.Nodes)+" from the cluster")
	case !p.New:
	case p.Action == Drain:
		all = append(all, "give "+nodeList(p.Nodes)+" no replicas")
	case p.Action == Undrain:
		all = append(all, "let later plans give replicas to "+nodeList(p.Nodes))
	case p.Action == Cancel:
		all = append(all, "end the change; shards keep their present members and slots, and a step that is decided still ends")
	case p.Spreads:
		all = append(all, "place the leaders anew")
	case len(all) == 0:
		all = append(all, "end the change that is under way")
	}
	switch {
	case len(all) == 0:
		return ""
	case !p.Asks():
		return "under way: " + strings.Join(all, ", ")
	}
	return "plan: " + strings.Join(all, ", ")
}

// Asks reports whether the proposal needs the operator's consent. One that is under way has it.
func (p *Proposal) Asks() bool { return p.New || p.Action == Remove && len(p.Nodes) > 0 }

// Outcome says what the cluster is like when the proposal is carried out.
func (p *Proposal) Outcome(q Request) string {
	named := slices.Compact(overview.Sorted(q.Nodes))
	nodes, n := overview.List(named), len(named)
	switch {
	case p.Action == Remove:
		return fmt.Sprintf("%s %s removed", nodes, overview.Plural(n, "is", "are"))
	case p.Action == Drain:
		return fmt.Sprintf("%s %s no replicas, and may be switched off", nodes, overview.Plural(n, "has", "have"))
	case p.Action == Undrain:
		return fmt.Sprintf("%s may have replicas; 'anode rebalance' moves some there", nodes)
	case p.Action == Cancel && p.New:
		return "the change is cancelled"
	case p.Action == Cancel:
		return "no change is under way"
	case p.Resharding != nil:
		return "the cluster is balanced, with " + shardCount(p.Resharding.Wanted)
	case q.Shards > 0:
		return "the cluster is balanced, with " + shardCount(q.Shards)
	case p.New || len(p.Moves) > 0:
		return "the cluster is balanced"
	}
	return "no replica has to move"
}
