package backup

import (
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/journal"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/topology"
)

// headBytes is more than the head of a checkpoint usually has, and maxHead more than it can have.
const headBytes, maxHead = 1 << 16, 1 << 24

// start is where a replay can begin: a checkpoint, or 0 for the beginning of the log.
type start struct {
	checkpoint uint64
	// clock is the first time that can be restored from here. It is 0 for the beginning of a new
	// cluster, because a shard is empty before its first entry.
	clock      txn.Timestamp
	generation wire.Generation
	// clocks and holding are those of the checkpoint.
	clocks   clocks
	holding  holding
	hasUsers bool
	// rolledBack is the time from which on a rollback after the checkpoint removes all, or 0.
	rolledBack txn.Timestamp
}

// findStarts finds the starts that some segments continue. It reads each of them once.
func (r *replica) findStarts(sizes map[uint64]int64) error {
	oldest := uint64(math.MaxUint64)
	for position := range sizes {
		oldest = min(oldest, position)
	}
	known := r.starts
	r.starts, r.damaged, r.lastHead = nil, nil, nil
	if oldest > 0 {
		r.first = 0
	}
	for _, n := range append([]uint64{0}, r.Checkpoints...) {
		if n < oldest {
			continue
		}
		if i := slices.IndexFunc(known, func(s start) bool { return s.checkpoint == n }); i >= 0 {
			r.starts = append(r.starts, known[i])
			continue
		}
		switch s, err := r.startAt(n); {
		case errors.Is(err, journal.ErrNewer):
			return err
		case err != nil:
			r.damaged = append(r.damaged, err)
			r.lastHead, r.lastHeadAt = err, n
		case s != nil:
			r.starts = append(r.starts, *s)
		}
	}
	if len(r.starts) == 0 {
		return fmt.Errorf("%s has no usable checkpoint yet, and no beginning of the log", r.dir)
	}
	return nil
}

// startAt returns the start at a checkpoint or at 0. It returns nil if no replay can begin there.
func (r *replica) startAt(checkpoint uint64) (*start, error) {
	if checkpoint == 0 {
		var first span
		err := r.Skim(0, &first, func() bool { return first.begin > 0 })
		r.first = first.begin
		if r.first == 0 {
			return nil, err
		}
		s := &start{generation: first.generation, holding: holding{Entry: slots.Entry{Shard: r.Owner.Shard}}}
		if s.generation > 0 {
			s.clock = r.first
		}
		return s, nil
	}
	head, err := headOf(r.History, r.bootstrap, checkpoint)
	if err != nil {
		return nil, err
	}
	s := &start{
		checkpoint: checkpoint,
		clock:      head.Clock(),
		generation: head.Op().Generation(),
		clocks:     clocks{head.Clock(), head.Shift(), head.Undated()},
		holding:    holdingOf(r.Owner.Shard, head),
		hasUsers:   head.HasUsers(),
	}
	if usable, err := r.addLosses(s, head.Endings()); !usable {
		return nil, err
	}
	return s, nil
}

// headOf returns the beginning of the state in a checkpoint.
func headOf(h *journal.History, bootstrap topology.Map, checkpoint uint64) (*participant.Staging, error) {
	for size := headBytes; ; size *= 4 {
		b := make([]byte, size)
		n, err := h.Peek(checkpoint, b)
		if err != nil {
			return nil, err
		}
		state := participant.New(participant.Config{Shard: h.Owner.Shard, Map: bootstrap}).Stage()
		err = state.Add(b[:n])
		switch {
		case state.Level() > feature.Newest:
			return nil, journal.ErrNewer
		case state.Level() > 0:
			return state, nil
		case err != nil || n < size || size >= maxHead:
			return nil, fmt.Errorf("checkpoint %016x of shard %d is damaged: %w",
				checkpoint, h.Owner.Shard, errors.Join(err, participant.ErrSnapshot))
		}
	}
}

// votesAt returns the votes that are open at a start. It reads the whole checkpoint.
func (r *replica) votesAt(s *start) (votes, error) {
	var found undecidedFinder
	if err := r.Replay(s.checkpoint, &found, func() bool { return true }); err != nil {
		return nil, err
	}
	open := votes{}
	for _, v := range found.Prepared {
		if s.rolledBack == 0 || v.Time < s.rolledBack {
			open[v.ID.Client] = append(open[v.ID.Client], vote{Seq: v.ID.Seq, Time: v.Time})
		}
	}
	if found.FirstUnproven != 0 {
		open.addLast(found.FirstUnproven, found.LatestUnproven)
	}
	return open, nil
}

// undecidedFinder is a [journal.Loader] that loads only the undecided transactions.
type undecidedFinder struct {
	participant.Undecided
	span
}

// Load reads a checkpoint.
func (f *undecidedFinder) Load(_ wire.Op, data io.Reader) (err error) {
	f.Undecided, err = participant.ReadUndecided(data)
	return err
}
