package backup

import (
	"reflect"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/move"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/topology"
	"github.com/anodekv/anode/txn/twopc"
)

// run is a part of a journal without a gap.
type run struct {
	// First and Last are positions in the stream. Damage says why the run ends, if files are to
	// blame.
	First  uint64 `json:"First"`
	Last   uint64 `json:"Last"`
	Damage string `json:"Damage"`
	// Pieces are in the order of time. Their times are never too late.
	Pieces []piece `json:"Pieces"`
	Votes  votes   `json:"Votes"`
	// Inherited means that Votes began with those of the first checkpoint. It is not set if that
	// could not be loaded, or in the index of an earlier version.
	Inherited bool `json:"Inherited"`
	// End, Wall and Undated are those of [span]. Timestamp is the time of day of the last timestamp
	// in the log.
	End       txn.Timestamp `json:"End"`
	Wall      txn.Timestamp `json:"Wall"`
	Undated   txn.Timestamp `json:"Undated"`
	Timestamp txn.Timestamp `json:"Moment"`
}

// piece is a time in which a shard's slots stay the same. From and To belong to it.
type piece struct {
	From       txn.Timestamp   `json:"From"`
	To         txn.Timestamp   `json:"To"`
	Generation wire.Generation `json:"Generation"`
	Holding    holding         `json:"Holding"`
}

// clip returns the parts of pieces from one time to another.
func clip(pieces []piece, from, to txn.Timestamp) (rest []piece) {
	for _, p := range pieces {
		p.From, p.To = max(p.From, from), min(p.To, to)
		if p.From <= p.To {
			rest = append(rest, p)
		}
	}
	return rest
}

func (r *run) has(s start) bool {
	return r.First == s.checkpoint || r.First < s.checkpoint && s.checkpoint < r.Last
}

// runner is a [journal.Loader] that extends a run.
type runner struct {
	span
	*run
	bootstrap topology.Map
	held      holding
	// op is that of the present entry, and before is the clock before it.
	op     wire.Op
	before txn.Timestamp
	// empty: a later generation has begun without data, and has had no command yet.
	empty bool
}

// newRunner lets a run go on from one of its starts. It forgets what has followed that.
func newRunner(r *run, s *start, bootstrap topology.Map) *runner {
	n := &runner{run: r, bootstrap: bootstrap, held: s.holding, op: s.generation.Base()}
	n.span = span{clocks: s.clocks, least: s.clocks.clock, end: s.clock, changed: s.clock, see: n.command}
	for client := range r.Votes {
		r.Votes.remove(client, func(v vote) bool { return v.Time > s.clocks.clock })
	}
	if s.checkpoint == 0 {
		r.Pieces = nil
		return n
	}
	n.begins(s.clock)
	r.End, r.Undated = n.end, n.undated
	return n
}

// begins says since when the shard has had its present slots.
func (n *runner) begins(from txn.Timestamp) {
	n.Pieces = clip(n.Pieces, 0, from-1)
	if last := len(n.Pieces) - 1; last >= 0 && n.Pieces[last].Generation == n.op.Generation() {
		n.Pieces[last].To = from - 1
		if reflect.DeepEqual(n.Pieces[last].Holding, n.held) {
			n.Pieces[last].To = from
			return
		}
	}
	n.Pieces = append(n.Pieces, piece{from, from, n.op.Generation(), n.held})
}

// Empty begins a generation. Only the first one is known to be empty before its first entry.
func (n *runner) Empty(e wire.Epoch) {
	n.span.Empty(e)
	n.Pieces, n.Votes = clip(n.Pieces, 0, n.Votes.decided()), votes{}
	n.op, n.empty = e.Base(), e.Generation() > 0
	n.held = holding{Entry: slots.Entries{}.Of(n.bootstrap, n.held.Shard), Unsure: n.empty}
	if !n.empty {
		n.begins(0)
	}
}

// Apply reads an entry.
func (n *runner) Apply(op wire.Op, body []byte) {
	n.op, n.before = op, n.least
	n.span.Apply(op, body)
	n.Wall, n.Undated = n.wall, n.undated
	if n.least == n.before {
		return
	}
	if n.empty {
		n.empty = false
		n.begins(n.clock)
	}
	if len(n.Pieces) > 0 {
		n.Pieces[len(n.Pieces)-1].To, n.End = n.least, n.end
	}
}

func (n *runner) command(message any) {
	switch m := message.(type) {
	case *txn.Submit:
		n.Votes.pass(m.ID.Client, m.LowWater)
		if m.Work.Empty() && n.held.Slots.Count() == topology.Slots {
			n.moment()
		}
	case *twopc.Prepare:
		n.Votes.pass(m.ID.Client, m.LowWater)
		if m.Last == 0 || m.Last >= n.clock { // otherwise it needs no outcome
			n.Votes[m.ID.Client] = append(n.Votes[m.ID.Client], vote{Seq: m.ID.Seq, Time: n.least, Timestamp: m.Work.Empty()})
		}
		if m.Last != 0 {
			n.Votes.addLast(n.least, n.clock)
		}
	case *twopc.Advance:
		n.Votes.prove(m.Durable)
	case *txn.EndSession:
		n.Votes.pass(m.Client, m.LowWater)
	case *twopc.Commit:
		n.decide(m.ID, true)
	case *twopc.Abort:
		n.decide(m.ID, false)
	case *twopc.Settle:
		n.decide(m.ID, m.Commit)
	case *move.Step:
		n.held.step(n.op, m)
		n.begins(n.least)
		if len(n.held.Slots) == 0 { // nothing is prepared in slots that leave
			clear(n.Votes)
		}
	case *move.Load:
		n.held.load(m)
		if m.Last {
			n.begins(max(n.before, m.Time+1)) // see [claim.until]
		}
	case *move.Own:
		n.held.own(m)
		n.begins(n.least)
	}
}

func (n *runner) decide(id txn.ID, committed bool) {
	moment := n.Votes.decide(id)
	if moment && committed {
		n.moment()
	}
}

func (n *runner) moment() {
	n.Timestamp = n.wall
	n.Votes.serve(n.wall)
}

// covered returns the pieces that a replay can reach from some starts. With certain it leaves out
// the end of which only a replay can tell.
func (r *run) covered(starts []start, certain bool) []piece {
	first := slices.IndexFunc(starts, r.has)
	if first < 0 || len(r.Pieces) == 0 {
		return nil
	}
	if certain {
		return clip(r.Pieces, starts[first].clock, r.Votes.decided())
	}
	pieces := slices.Clone(r.Pieces)
	pieces[len(pieces)-1].To = r.End
	return clip(pieces, starts[first].clock, twopc.Never)
}
