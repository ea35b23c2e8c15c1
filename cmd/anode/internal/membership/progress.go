package membership

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/anodekv/anode/cmd/anode/internal/overview"
	"github.com/anodekv/anode/internal/printable"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/txn/metadata"
)

const (
	// stepBytes is what a step or a copy counts for besides its data, so that empty shards count.
	stepBytes = 4 << 20
	// rateTime is the time over which the speed is measured.
	rateTime = 30 * time.Second
	// stalledTime is for how long there may be no progress before the time left is unknown.
	stalledTime = 10 * time.Second
	// leastSample is the work, in bytes, from which on its speed says something.
	leastSample = 64 << 10
	// nearlyDone is the progress while nothing is left to copy, and some shard has yet to say so.
	nearlyDone = 0.99
	// shownMoves is how many moves of slots the progress describes.
	shownMoves = 2
	barWidth   = 20
)

// Progress is how far a plan has got. Its JSON is a line of the commands' output.
type Progress struct {
	// Shards counts those that had to change, and Changed those that have their new members and
	// slots.
	Shards  int `json:"shards"`
	Changed int `json:"changed"`
	// SlotsLeft counts the hash slots that have yet to move.
	SlotsLeft int `json:"slots_left,omitempty"`
	// Part is how much of the work is done, from 0 to 1.
	Part float64 `json:"part"`
	// SecondsLeft is an estimate. It is absent if there is none.
	SecondsLeft *float64 `json:"seconds_left,omitempty"`
	// Waits says what the shards wait for.
	Waits []string `json:"waits,omitempty"`

	// Complete: all shards have the wanted members, and all of these that answer take part.
	Complete bool `json:"-"`
	// Settled: the leaders are in their places, and no node has a replica that it does not
	// need.
	Settled bool `json:"-"`
}

// Meter measures the progress of a plan.
type Meter struct {
	shards  map[wire.ShardID]bool // that had to change
	members map[wire.ShardID]bool // those of them whose members had to
	total   float64               // the most work that was left
	samples []sample              // of the last rateTime, each with less work left than the one before
	// slotBytes is what a slot that has to move counts for. It is 0 if the command does not wait
	// for slots.
	slotBytes float64
}

type sample struct {
	at   time.Time
	left float64
}

// NewMeter returns a meter for a proposal that is carried out.
func NewMeter(p *Proposal) *Meter {
	m := &Meter{shards: map[wire.ShardID]bool{}, members: map[wire.ShardID]bool{}}
	for _, move := range p.Moves {
		m.shards[wire.ShardID(move.Shard)], m.members[wire.ShardID(move.Shard)] = true, true
	}
	m.total = float64(p.Bytes + int64(p.Copies+len(p.Moves))*stepBytes)
	if r := p.Resharding; r != nil {
		m.slotBytes = float64(r.Bytes+stepBytes) / float64(max(r.Slots, 1))
		m.total += float64(r.Bytes + stepBytes)
		for _, one := range r.Shares {
			if one.Now != one.Wanted {
				m.shards[wire.ShardID(one.Shard)] = true
			}
		}
	} else if len(p.Nodes) == 0 {
		m.slotBytes = 1 // a move of the earlier plan may still end
	}
	return m
}

// Measure returns the progress at a moment.
func (m *Meter) Measure(now time.Time, s State) Progress {
	p := Progress{Waits: s.Cluster.Changes(), Part: 1, Settled: s.settled()}
	var left float64
	var unreported []uint32
	var sent int64
	for i, final := range s.Metadata.FinalSlots() {
		d, g := s.Metadata, wire.ShardID(i)
		seen := s.seen(g)
		moves := m.slotBytes > 0 && (!final.Equal(d.SlotsOf(g).Slots) || seen.Move != nil || seen.Report() != nil && seen.Report().Move.Receiving)
		if moves {
			p.SlotsLeft += d.Awaited(g).Count()
		}
		if seen.Move != nil && d.Awaited(wire.ShardID(seen.Move.Target)).Overlaps(d.SlotsOf(g).Slots) { // or the report is older than the entries
			sent += seen.Move.Bytes
		}
		m.members[g] = m.members[g] || i < len(d.Shards) && !metadata.SameMembers(d.Shard(g).Members, d.Wanted(g)) || seen.Change != nil
		if m.members[g] || moves || i >= len(d.Shards) {
			m.shards[g] = true
		}
		switch {
		case !m.shards[g]:
		case d.Slots.Removed(g), s.changed(g) && !moves:
			p.Changed++
		case m.members[g] && !s.changed(g):
			left += s.work(g)
		}
		if m.shards[g] && seen.Change == nil && !seen.Serves() && !d.Unused(g) && !d.Slots.Removed(g) {
			unreported = append(unreported, uint32(g))
		}
	}
	if m.slotBytes > 0 {
		left += max(float64(p.SlotsLeft)*m.slotBytes-float64(sent), float64(p.SlotsLeft))
		moves := s.Cluster.Moves()
		p.Waits = append(p.Waits, moves[:min(len(moves), shownMoves)]...)
	}
	if len(unreported) > 0 {
		p.Waits = append(p.Waits, overview.ShardList(unreported)+": waits for a leader")
	}
	for i := range s.Cluster.Problems {
		if problem := &s.Cluster.Problems[i]; problem.Cause == admin.CauseStuck {
			p.Waits = append(p.Waits, problem.String())
		}
	}
	p.Shards, p.Complete = len(m.shards), p.Changed == len(m.shards)
	if m.total = max(m.total, left); m.total > 0 {
		p.Part = 1 - left/m.total
	}
	if !p.Complete {
		p.Part = min(p.Part, nearlyDone)
	}
	m.estimate(now, left, &p)
	return p
}

// changed reports whether a shard has the wanted members, and no longer needs any other node. The
// metadata says so when a majority has entered. Until the rest has, it survives fewer failures.
func (s State) changed(g wire.ShardID) bool {
	entry, seen := s.Metadata.Shard(g), s.seen(g)
	return metadata.SameMembers(entry.Members, s.Metadata.Wanted(g)) && metadata.SameMembers(entry.Members, seen.Members()) &&
		seen.Serves() && seen.Change == nil &&
		!slices.ContainsFunc(seen.Replicas, func(r overview.Replica) bool { return !r.TakesPart() && s.answers(r.Node) })
}

func (s State) settled() bool {
	return s.leadersPlaced() && !slices.ContainsFunc(s.Cluster.Nodes, func(n overview.Node) bool {
		r := n.Report()
		return r.Err == nil && (len(r.Learners) > 0 || len(r.Replicas) > n.Replicas || r.Plan < s.Metadata.Plan.Counter)
	})
}

// work returns what is left to do for a shard, in bytes.
func (s State) work(g wire.ShardID) float64 {
	entry, seen := s.Metadata.Shard(g), s.seen(g)
	left := float64(copies(entry.Members, metadata.Steps(entry.Members, s.Metadata.Wanted(g), s.down(g))))
	if seen.Change != nil {
		for _, c := range seen.Change.Copies {
			if !slices.Contains(entry.Members, c.Node) {
				left -= c.Done
			}
		}
	}
	return stepBytes + max(left, 0)*float64(seen.Bytes+stepBytes)
}

// estimate sets the time that is left, by the speed of the last moments.
func (m *Meter) estimate(now time.Time, left float64, p *Progress) {
	if len(m.samples) == 0 || left < m.samples[len(m.samples)-1].left {
		m.samples = append(m.samples, sample{now, left})
	}
	for len(m.samples) > 2 && now.Sub(m.samples[1].at) > rateTime {
		m.samples = m.samples[1:]
	}
	first, last := m.samples[0], m.samples[len(m.samples)-1]
	if first.left-last.left > leastSample && now.Sub(last.at) < stalledTime {
		p.SecondsLeft = new(time.Duration(left / (first.left - last.left) * float64(now.Sub(first.at))).Round(time.Second).Seconds())
	}
}

// String returns the progress as one line.
func (p *Progress) String() string {
	text := fmt.Sprintf("%3d %%  %d of %d %s", int(100*p.Part), p.Changed, p.Shards, overview.Plural(p.Shards, "shard", "shards"))
	if p.SecondsLeft != nil && !p.Complete {
		text += ", " + overview.Duration(max(*p.SecondsLeft, 1)) + " left"
	}
	if len(p.Waits) > 0 {
		text += "; " + printable.Line(strings.Join(p.Waits, "; "))
	}
	return text
}

// Bar returns the progress as a bar with a text, for a terminal of that width.
func (p *Progress) Bar(width int) string {
	full := int(p.Part * barWidth)
	line := []rune("[" + strings.Repeat("#", full) + strings.Repeat("-", barWidth-full) + "] " + p.String())
	return string(line[:min(len(line), max(width-1, 0))])
}
