package membership

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/anodekv/anode/cmd/anode/internal/overview"
	"github.com/anodekv/anode/cmd/anode/internal/words"
	"github.com/anodekv/anode/internal/printable"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/metadata"
)

// Action is what a command does.
type Action string

// The actions.
const (
	Rebalance Action = "rebalance"
	Cancel    Action = "cancel"
	Drain     Action = "drain"
	Undrain   Action = "undrain"
	Remove    Action = "remove"
)

// Request is what an operator has asked for.
type Request struct {
	Action Action
	// Nodes are those to drain, undrain or remove.
	Nodes []string
	// Replicas is how many members each shard gets, or 0 to keep their number.
	Replicas int
	// Shards is how many shards are to have slots, or 0 to keep the slots as they are planned.
	Shards int
}

// command returns the command line for a request.
func (q Request) command() string {
	text, nodes := "anode rebalance", ""
	if q.Action != Rebalance {
		text, nodes = "anode node "+string(q.Action), " "+printable.Operands(overview.Sorted(q.Nodes)...)
	}
	if q.Replicas != 0 {
		text += fmt.Sprint(" --replicas ", q.Replicas)
	}
	if q.Shards != 0 {
		text += fmt.Sprint(" --shards ", q.Shards)
	}
	return text + nodes
}

// Proposal is a plan, and what it would change. Its JSON is the first line of the commands' output.
type Proposal struct {
	Action Action `json:"action"`
	// Nodes are those of the request, without the ones that are removed already.
	Nodes []string `json:"nodes,omitempty"`
	Moves []Move   `json:"moves"`
	// Loads has the nodes that have replicas now or afterwards.
	Loads []Load `json:"loads"`
	// Copies counts the replicas that nodes have to copy, and Bytes is their size.
	Copies int   `json:"copies"`
	Bytes  int64 `json:"bytes"`
	// Spreads: no member changes, but leaders move.
	Spreads bool     `json:"spreads_leaders,omitempty"`
	Notes   []string `json:"notes,omitempty"`
	// Resharding is nil unless the action is a rebalance, and slots have to move.
	Resharding *Resharding `json:"resharding,omitempty"`
	// SuggestedShards is the number that fits the nodes, if that is known.
	SuggestedShards int      `json:"suggested_shards,omitempty"`
	Warnings        []string `json:"warnings,omitempty"`
	// New: the cluster does not have this plan yet.
	New bool `json:"new"`

	// Plan has the counter and ID of the plan that it replaces.
	Plan metadata.Plan `json:"-"`
}

// Move is the change of one shard's members.
type Move struct {
	Shard   uint32   `json:"shard"`
	Members []string `json:"members"`
	Wanted  []string `json:"wanted"`
	Steps   int      `json:"steps"`
	// Bytes is the size of one copy.
	Bytes int64 `json:"bytes"`
}

// Load is the number of a node's replicas, now and afterwards.
type Load struct {
	Node   string `json:"node"`
	Zone   string `json:"zone,omitempty"`
	Now    int    `json:"now"`
	Wanted int    `json:"wanted"`
}

// Propose returns the plan for a request, or the reason to refuse it.
func Propose(s State, q Request) (*Proposal, error) {
	d := s.Metadata
	p := &Proposal{Action: q.Action, Plan: d.Plan, Moves: []Move{}, Loads: []Load{}}
	var err error
	if p.Nodes, err = s.named(q); err != nil {
		return nil, err
	}
	// Of two removals at the same time, one may leave its name in the plan of the other.
	p.Plan.Drained = slices.DeleteFunc(slices.Clone(d.Plan.Drained), func(name string) bool {
		n, _ := d.Node(name)
		return n.Removed && s.replicas(name) == 0
	})
	switch q.Action {
	case Cancel:
		// A list of the present members would take back a step that is decided and not yet
		// published.
		p.Plan.Members = nil
		p.Plan.Slots = nil
		p.Plan.Drained = slices.DeleteFunc(p.Plan.Drained, func(name string) bool { return s.replicas(name) > 0 })
	case Undrain:
		p.Plan.Drained = except(p.Plan.Drained, p.Nodes)
	default:
		if q.Action == Remove && len(p.Nodes) == 0 {
			p.New = len(p.Plan.Drained) < len(d.Plan.Drained)
			return p, nil
		}
		if err := s.checkNodes(); err != nil {
			return nil, err
		}
		p.Plan.Drained = slices.Concat(p.Plan.Drained, except(p.Nodes, p.Plan.Drained))
		if p.Plan, err = s.plan(q, p.Plan.Drained); err != nil {
			return nil, err
		}
	}
	if p.describe(s); q.Action == Rebalance {
		p.noteSlots(s, q, p.applied(d))
	}
	p.noteBackups(s)
	if q.Action == Cancel || q.Action == Undrain || !p.New {
		return p, nil // the progress of a plan that is under way shows what it waits for
	}
	if err := s.checkMoves(p, q); err != nil {
		return nil, err
	}
	if err := s.checkSlots(p); err != nil {
		return nil, err
	}
	return p, errors.Join(s.checkDurability(p), s.checkRoom(p), s.checkSize(p))
}

// applied returns the metadata with the plan in the place of its own.
func (p *Proposal) applied(d *metadata.Metadata) *metadata.Metadata {
	next := *d
	next.Plan = p.Plan
	return &next
}

// named returns the nodes of a request, each once.
func (s State) named(q Request) (names []string, err error) {
	var known []string
	for _, n := range s.Metadata.Nodes {
		if !n.Removed {
			known = append(known, n.Name)
		}
	}
	for _, name := range q.Nodes {
		switch n, found := s.Metadata.Node(name); {
		case !found:
			hint := ""
			if meant := words.Nearest(name, known); meant != "" && len(name) > 3 { // n7 is no misspelled n1
				hint = fmt.Sprintf("; do you mean %s?", meant)
			}
			return nil, printable.Errorf("the cluster has no node %q: its nodes are %s%s", name, nodeList(known), hint)
		case n.Removed && s.replicas(name) == 0 && q.Action == Remove:
		case n.Removed && s.replicas(name) == 0:
			return nil, printable.Errorf("%s was removed: to use the name again, start a node with it and an empty data directory", name)
		case !slices.Contains(names, name):
			names = append(names, name)
		}
	}
	return names, nil
}

// plan asks the planner, and explains why there is no plan.
func (s State) plan(q Request, drained []string) (metadata.Plan, error) {
	var down []string
	for _, n := range s.Metadata.Nodes {
		if !n.Removed && !slices.Contains(drained, n.Name) && !s.answers(n.Name) {
			down = append(down, n.Name)
		}
	}
	plan, err := s.Metadata.NextPlan(metadata.Wish{Shards: q.Shards, Replicas: q.Replicas, Even: q.Action == Rebalance, Drained: drained, Down: down})
	if few, ok := errors.AsType[*metadata.TooFewError](err); ok {
		return plan, s.tooFew(q, few, except(down, few.Nodes), except(drained, q.Nodes))
	}
	if single, ok := errors.AsType[*metadata.SingleError](err); ok {
		if len(single.Members) > 1 {
			return plan, errors.New("a shard cannot go back to one replica, because a majority of its members must stay in each step\n" +
				"Hint: keep three replicas, or dump the data and restore it into a new cluster")
		}
		if len(single.Members) == 1 && !slices.Contains(s.Metadata.Staying(), wire.ShardID(single.Shard)) {
			return plan, printable.Errorf("shard %d has its only replica on %s, and is removed when it has been empty for the session-timeout\nHint: repeat the command then",
				single.Shard, single.Members[0])
		}
		q.Replicas = 3
		return plan, printable.Errorf("shard %d has its only replica on %s, and a majority of its members must stay in each step\nHint: with three other nodes, run "+
			"`%s`; or stop %[2]s, copy its data directory to the new machine, and start it there with its new --address", single.Shard, single.Members[0], q.command())
	}
	for g, wanted := range plan.Members {
		s.pairZones(s.Metadata.Shard(wire.ShardID(g)).Members, wanted)
	}
	return plan, err
}

// pairZones puts each new member into the place of one that leaves from the same zone, if there is
// one. A step exchanges such a pair, so the steps between give no zone a majority either.
func (s State) pairZones(members, wanted []string) {
	pairs := func(r int, name string) bool {
		if r >= len(members) || slices.Contains(wanted, members[r]) {
			return false
		}
		leaves, _ := s.Metadata.Node(members[r])
		comes, _ := s.Metadata.Node(name)
		return leaves.Zone == comes.Zone
	}
	for r := range wanted {
		for other, name := range wanted {
			if !slices.Contains(members, name) && !slices.Contains(members, wanted[r]) && pairs(r, name) && !pairs(r, wanted[r]) && !pairs(other, name) {
				wanted[r], wanted[other] = name, wanted[r]
			}
		}
	}
}

func (s State) tooFew(q Request, e *metadata.TooFewError, down, drained []string) error {
	text := fmt.Sprintf("%d replicas need %[1]d nodes, and the plan would have %d", e.Replicas, len(e.Nodes))
	if len(e.Nodes) > 0 {
		text += ": " + nodeList(e.Nodes)
	}
	hints := []string{"add a node with 'anode serve --join'"}
	if len(down) > 0 {
		hints = append(hints, "start "+nodeList(down))
	}
	if len(drained) > 0 {
		hints = append(hints, "run `anode node undrain "+printable.Operands(overview.Sorted(drained)...)+"`")
	}
	if fewer := (len(e.Nodes) - 1) | 1; fewer >= 3 && e.Replicas <= len(s.Metadata.Shards[0].Members) {
		q.Replicas = fewer
		hints = append(hints, "go to fewer replicas with `"+q.command()+"`")
	}
	return Passing{printable.Errorf("%s\nHint: %s", text, strings.Join(hints, ", or "))} // a node may be joining
}

// describe fills in what the plan changes.
func (p *Proposal) describe(s State) {
	d := s.Metadata
	next := p.applied(d)
	p.New = !metadata.SameMembers(p.Plan.Drained, d.Plan.Drained) || !SameSlots(&p.Plan, &d.Plan) && (d.Resharding() || next.Resharding())
	if p.Action == Rebalance {
		p.Resharding = s.resharding(next)
	}
	for entry := range d.Live() {
		g, wanted := entry.ID, next.Wanted(entry.ID)
		p.New = p.New || !metadata.SameMembers(wanted, d.Wanted(entry.ID))
		if metadata.SameMembers(entry.Members, wanted) {
			continue
		}
		m := Move{Shard: uint32(g), Members: entry.Members, Wanted: wanted, Bytes: s.seen(g).Bytes}
		steps := metadata.Steps(m.Members, wanted, s.down(g))
		m.Steps = len(steps)
		p.Moves = append(p.Moves, m)
		n := copies(m.Members, steps)
		p.Copies, p.Bytes = p.Copies+n, p.Bytes+int64(n)*m.Bytes
	}
	staying := next.Staying()
	p.New = p.New || slices.ContainsFunc(staying, func(g wire.ShardID) bool { return !metadata.SameMembers(next.Wanted(g), d.Wanted(g)) })
	for _, name := range overview.Sorted(names(d)) {
		n, _ := d.Node(name)
		l := Load{Node: name, Zone: n.Zone, Now: s.replicas(name)}
		for _, g := range staying {
			if slices.Contains(next.Wanted(g), name) {
				l.Wanted++
			}
		}
		if l.Now+l.Wanted > 0 {
			p.Loads = append(p.Loads, l)
		}
	}
	if p.Action == Rebalance && len(p.Moves) == 0 && p.Resharding == nil && !s.leadersPlaced() {
		p.Spreads, p.New = true, true // each new plan places the leaders
	}
	if p.Action != Cancel && p.Action != Undrain {
		p.note(s, next)
	}
}

// note adds what an operator may not expect of the plan.
func (p *Proposal) note(s State, next *metadata.Metadata) {
	var weaker, single []uint32
	crowded := map[string][]uint32{}
	for _, g := range next.Staying() {
		wanted, inZone := next.Wanted(g), map[string]int{}
		if len(wanted) < len(next.Shard(g).Members) {
			weaker = append(weaker, uint32(g))
		}
		if len(wanted) == 1 {
			single = append(single, uint32(g))
			continue
		}
		for _, name := range wanted {
			n, _ := next.Node(name)
			if inZone[n.Zone]++; n.Zone != "" && inZone[n.Zone] == wire.Majority(len(wanted)) {
				crowded[n.Zone] = append(crowded[n.Zone], uint32(g))
			}
		}
	}
	if len(weaker) > 0 {
		f := wire.MaxFailures(len(next.Wanted(wire.ShardID(weaker[0]))))
		p.Notes = append(p.Notes, fmt.Sprintf("%s will survive only %d %s", overview.ShardList(weaker), f, overview.Plural(f, "failure", "failures")))
	}
	for _, zone := range slices.Sorted(maps.Keys(crowded)) {
		p.Notes = append(p.Notes, fmt.Sprintf("the loss of zone %s would stop %s: there are too few nodes in other zones", zone, overview.ShardList(crowded[zone])))
	}
	if p.Action != Rebalance {
		return
	}
	if len(single) > 0 && len(names(next)) > 1 {
		p.Notes = append(p.Notes, "a shard with one replica cannot move: with three nodes, add --replicas 3")
	}
	for _, name := range overview.Sorted(names(next)) {
		if slices.Contains(p.Plan.Drained, name) {
			p.Notes = append(p.Notes, name+" is drained, and gets no replicas")
		} else if !s.answers(name) {
			p.Notes = append(p.Notes, name+" does not answer, and gets no new replicas")
		} else if s.degraded(name) {
			p.Notes = append(p.Notes, name+" is sick, and gets no leaders: 'anode status' says why")
		}
	}
	for g, name := range s.Metadata.Leaders(s.level()) {
		if id := wire.ShardID(g); name != "" && s.far(id, name) {
			p.Notes = append(p.Notes, fmt.Sprintf("shard %d keeps its leader %s: %s is far from the other members, and no nearer to most of its clients",
				g, s.seen(id).Leader, name))
		}
	}
}

// Replaced reports whether the metadata has a later plan that no longer does what the proposal was
// for. One that drains more nodes still drains these, and still moves these slots.
func (p *Proposal) Replaced(d *metadata.Metadata) bool {
	if p.Resharding != nil && len(p.Moves) == 0 || len(p.Nodes) == 0 && !SameSlots(&p.Plan, &d.Plan) {
		return !SameSlots(&p.Plan, &d.Plan)
	}
	mine := p.applied(d)
	return slices.ContainsFunc(slices.Collect(d.Live()), func(entry metadata.Shard) bool {
		wanted := d.Wanted(entry.ID)
		if len(p.Nodes) > 0 {
			return len(except(p.Nodes, wanted)) < len(p.Nodes)
		}
		return !metadata.SameMembers(wanted, mine.Wanted(entry.ID))
	}) || slices.ContainsFunc(except(p.Nodes, d.Plan.Drained), func(name string) bool {
		n, _ := d.Node(name)
		return !n.Removed
	})
}

// copies counts the replicas that are copied in some steps.
func copies(members []string, steps [][]string) (n int) {
	for _, next := range steps {
		n, members = n+len(except(next, members)), next
	}
	return n
}

// except returns a new list of the names that are not among the others.
func except(names, others []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(others, name) })
}
