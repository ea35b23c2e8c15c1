package membership

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/cmd/anode/internal/overview"
	"github.com/anodekv/anode/internal/printable"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/shard/status"
	"github.com/anodekv/anode/txn/metadata"
)

const (
	// diskCopies is how many times a replica's data must fit on the disk: two checkpoints and the
	// next one. journalBytes is the least that its journal takes.
	diskCopies   = 3
	journalBytes = 64 << 20
)

// Passing is a refusal that may end by itself within seconds, as after the start of a node.
type Passing struct{ error }

// checkNodes refuses while a node starts, or gives no proper report.
func (s State) checkNodes() error {
	var starting []string
	for i := range s.Cluster.Nodes {
		n := &s.Cluster.Nodes[i]
		switch r := n.Report(); {
		case errors.Is(r.Err, client.ErrSilent):
		case r.Err != nil:
			return Passing{printable.Errorf("node %s %w", n.Node, r.Err)}
		case r.Starting:
			starting = append(starting, n.Node)
		}
	}
	if len(starting) > 0 {
		return Passing{printable.Errorf("%s still %s: try again when 'anode status' shows that all is ready", nodeList(starting),
			overview.Plural(len(starting), "starts", "start"))}
	}
	return nil
}

// checkMoves refuses a plan with a step that cannot be taken, or that would leave a shard with a
// member that does not take part.
func (s State) checkMoves(p *Proposal, q Request) error {
	var closed, held []uint32
	var needed []string
	for _, m := range p.Moves {
		if s.forms(m.Shard) {
			continue
		}
		if !s.Cluster.Shard(m.Shard).Serves() {
			closed = append(closed, m.Shard)
			continue
		}
		down := s.down(wire.ShardID(m.Shard))
		all := slices.Concat(metadata.Steps(m.Members, m.Wanted, down)...)
		if waits := except(down, except(down, all)); len(waits) > 0 {
			held, needed = append(held, m.Shard), append(needed, except(waits, needed)...)
		}
	}
	if len(closed) > 0 {
		return Passing{printable.Errorf("%s %s not serve, and only a majority of the present members can change them\nHint: 'anode status' says why; in place of "+
			"a dead machine, start another one with its name and an empty data directory", overview.ShardList(closed), overview.Plural(len(closed), "does", "do"))}
	}
	if len(held) == 0 {
		return nil
	}
	does := overview.Plural(len(needed), "does", "do")
	hint := "wait until 'anode status' shows that all replicas take part"
	if silent := slices.DeleteFunc(slices.Clone(needed), s.answers); len(silent) > 0 {
		hint = "start " + nodeList(silent)
		if stay := except(silent, p.Plan.Drained); len(stay) > 0 {
			hint += ", or move the replicas away with `" + Request{Action: Drain, Nodes: slices.Concat(stay, p.Nodes), Replicas: q.Replicas}.command() + "`"
		}
	}
	return Passing{printable.Errorf("%s %s not take part in %s, and would be among the next members; the change could cost the quorum\nHint: %s",
		nodeList(needed), does, overview.ShardList(held), hint)}
}

// dataLimit returns the memory for data that a node would have with some replicas. One without
// journals has only a part of the usual, which its report shows.
func dataLimit(r *client.NodeStatus, replicas int) int64 {
	limit, usual := server.DataLimit(r.MemoryLimit, replicas), server.DataLimit(r.MemoryLimit, len(r.Replicas)+len(r.Learners))
	if r.DataLimit > 0 && r.DataLimit < usual {
		return int64(float64(limit) * float64(r.DataLimit) / float64(usual))
	}
	return limit
}

// checkRoom refuses a plan for which a node has too little memory or disk. A node may get all of
// its new replicas before it loses any, so those that leave do not count as room.
func (s State) checkRoom(p *Proposal) (err error) {
	for i := range s.Cluster.Nodes {
		n := &s.Cluster.Nodes[i]
		r := n.Report()
		var shards []uint32
		var memory, disk int64
		for _, m := range p.Moves {
			copying := slices.ContainsFunc(r.Learners, func(l status.Learner) bool { return l.Shard == m.Shard && l.Ready })
			if slices.Contains(except(m.Wanted, m.Members), n.Node) && !copying {
				shards = append(shards, m.Shard)
				memory, disk = memory+cmp.Or(s.Cluster.Shard(m.Shard).Report(), &status.Replica{}).Memory, disk+diskCopies*m.Bytes+journalBytes
			}
		}
		if len(shards) == 0 {
			continue
		}
		limit := dataLimit(&r, len(r.Replicas)+len(r.Learners)+len(shards))
		if limit > 0 && r.Data+memory > limit {
			err = errors.Join(err, printable.Errorf("%s has too little memory for %s: its data would take %s, and there is room for %s; raise its memory-limit, "+
				"or add more nodes", n.Node, overview.ShardList(shards), overview.Bytes(r.Data+memory), overview.Bytes(limit)))
		}
		if n.DiskFree != nil && *n.DiskFree < disk && r.Durability != server.Memory.String() {
			err = errors.Join(err, printable.Errorf("%s has too little disk for %s: checkpoints and journals would take %s, and %s are free; make room in its "+
				"data-dir, or add more nodes", n.Node, overview.ShardList(shards), overview.Bytes(disk), overview.Bytes(*n.DiskFree)))
		}
	}
	return err
}

// durabilities are the names of the settings, from the weakest to the strongest.
var durabilities = []string{server.Memory.String(), server.Async.String(), server.Sync.String()}

// checkDurability refuses a new member that keeps writes less safely than all present ones. Those
// of a new shard are compared with shard 0.
func (s State) checkDurability(p *Proposal) error {
	moves := slices.Clone(p.Moves)
	for _, wanted := range p.Plan.Members[len(s.Metadata.Shards):] {
		moves = append(moves, Move{Members: s.Metadata.Shards[0].Members, Wanted: wanted})
	}
	for _, m := range moves {
		var present []int
		for _, name := range m.Members {
			if s.answers(name) {
				present = append(present, slices.Index(durabilities, s.Cluster.Node(name).Report().Durability))
			}
		}
		for _, name := range except(m.Wanted, m.Members) {
			if len(present) == 0 || !s.answers(name) {
				continue
			}
			if own, least := s.Cluster.Node(name).Report().Durability, slices.Min(present); slices.Index(durabilities, own) < least {
				return printable.Errorf("%s has durability %s, and the members of shard %d have %s, so the shard would keep its writes less safely\n"+
					"Hint: restart %[1]s with durability: %[4]s, or ANODE_DURABILITY=%[4]s", name, own, m.Shard, durabilities[least])
			}
		}
	}
	return nil
}

// checkSize refuses a plan with which the metadata would outgrow its frame. The nodes could then
// neither exchange it nor restart.
func (s State) checkSize(p *Proposal) error {
	f := metadata.File{Metadata: s.Metadata.Clone()}
	f.Metadata.Plan = p.Plan
	for _, m := range p.Moves {
		if len(strings.Join(m.Wanted, " ")) > len(strings.Join(m.Members, " ")) {
			f.Metadata.Shards[m.Shard].Members = m.Wanted
		}
	}
	growByPlan(&f.Metadata)
	if size := len(f.Encode()) + 2*metadata.NewsBytes; size > wire.MaxBody { // twice, for epochs and addresses that grow
		return printable.Errorf("the lists of nodes, members and slots, with the plan, would take %d bytes, more than the %d of one frame\n"+
			"Hint: use shorter names of nodes, fewer replicas or fewer shards", size, wire.MaxBody)
	}
	return nil
}

func nodeList(names []string) string { return overview.List(overview.Sorted(names)) }
