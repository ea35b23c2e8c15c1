package journal

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/paxos/ir"
)

// Loader is the state machine that [Open] fills.
type Loader interface {
	// Empty begins the empty log of an epoch.
	Empty(wire.Epoch)
	// Load replaces the state by a checkpoint, which is the state after op.
	Load(op wire.Op, data io.Reader) error
	// Apply applies an entry that is known to be chosen. It is called in order.
	Apply(op wire.Op, body []byte)
	// Newer reports that only a newer version of anode understands the state. Open then fails with
	// [ErrNewer] and changes nothing.
	Newer() bool
}

var (
	errReplaced = errors.New("the state was replaced by a snapshot, and the replica ended before the next checkpoint was written")
	errEarlier  = errors.New("the state was incomplete when the replica started the last time, and it ended before it had recovered")
	errNoLog    = errors.New("the log after the checkpoint is missing")
)

// replay builds the saved state from the stream. It applies entries as soon as they are known to be
// chosen, and keeps the newest of them for members that lag.
type replay struct {
	state Loader
	keep  int // bytes of applied entries
	index index
	reuse bool // the memory of the other applied entries
	// interrupted is that of the [Config], or nil.
	interrupted func() error

	// next is the position of the next byte to feed. whole is the position after the last record
	// that counts: staged entries behind it are void, and so is the beginning of a record.
	next, whole uint64
	// newest is the position of the newest checkpoint, even if it is damaged or lost.
	newest  uint64
	partial []byte // the beginning of a record

	saved   paxos.SavedState
	entered bool // in any view
	kept    int  // bytes of applied entries in saved.Bodies
	staged  []paxos.Entry
	// incomplete says what is missing, or is nil. If detached is set, the entries that follow
	// belong to a state that is in no record.
	incomplete error
	detached   bool
	// pending: nothing of that state was acknowledged. Only the records up to whole count.
	pending bool
	// damaged: more is missing than the end.
	damaged bool
}

// begin continues from a checkpoint of the state after op.
func (r *replay) begin(op wire.Op, position uint64) {
	r.next, r.whole = position, position
	r.saved = paxos.SavedState{Base: op, Chosen: op, Applied: op}
	r.incomplete = errNoLog
	r.index.add(position, op)
}

// interruption returns why the replay must end early, or nil.
func (r *replay) interruption() error {
	if r.interrupted == nil {
		return nil
	}
	return r.interrupted()
}

// feed continues the stream.
func (r *replay) feed(data []byte) {
	r.next += uint64(len(data))
	r.partial = append(r.partial, data...)
	b := r.partial
	for len(b) >= recordHead {
		n := recordHead + int(le.Uint32(b[1:]))
		if len(b) < n {
			break
		}
		if err := r.record(b[0], b[recordHead:n]); err != nil {
			r.incomplete, r.detached, r.pending = err, true, false
			r.damaged = true
		}
		if b[0] != stagedRecord && b[0] != continuedRecord && !r.pending {
			r.whole = r.next - uint64(len(b)-n)
		}
		if b[0] == entryRecord && !r.detached {
			r.index.add(r.whole, r.last())
		}
		b = b[n:]
	}
	if len(b) < len(r.partial) {
		r.partial = append(r.partial[:0], b...)
	}
}

func (r *replay) record(kind byte, b []byte) error {
	switch kind {
	case entryRecord, stagedRecord:
		e, chosen, err := parseEntry(b)
		if err != nil || r.detached && kind == entryRecord {
			return err
		}
		e.Body = append(wire.GetBuffer(len(e.Body)), e.Body...)
		if kind == stagedRecord {
			r.staged = append(r.staged, e)
			return nil
		}
		return r.extend([]paxos.Entry{e}, chosen)
	case continuedRecord:
		if len(r.staged) == 0 {
			return errBadRecord
		}
		e := &r.staged[len(r.staged)-1]
		e.Body = append(e.Body, b...)
		return nil
	case enterRecord:
		e, chosen, staged, err := parseEnter(b)
		if err != nil || staged > uint64(len(r.staged)) {
			return errBadRecord
		}
		entries := r.staged[len(r.staged)-int(staged):]
		r.staged = nil
		r.index.enter(&e)
		return r.enter(e, entries, chosen)
	case proposalRecord, datedRecord, settledRecord:
		p, err := parseProposal(kind, b)
		if err != nil || r.detached {
			return err
		}
		r.saved.Proposals = slices.DeleteFunc(r.saved.Proposals, func(o ir.Proposal) bool { return o.ID == p.ID })
		if p.Command = bytes.Clone(p.Command); kind != settledRecord {
			r.saved.Proposals = append(r.saved.Proposals, p)
		}
		return nil
	case incompleteRecord:
		r.incomplete, r.detached, r.pending = errEarlier, false, false
		r.damaged = r.damaged || len(b) > 0
		return nil
	}
	return fmt.Errorf("%w: its kind is %d", errBadRecord, kind)
}

// result returns the saved state, or nil if the replica has never entered a view.
func (r *replay) result() *paxos.SavedState {
	if !r.entered && r.incomplete == nil {
		return nil
	}
	r.saved.Complete, r.saved.Damaged = r.incomplete == nil, r.damaged
	return &r.saved
}

func (r *replay) last() wire.Op { return r.saved.Base + wire.Op(len(r.saved.Bodies)) }

func (r *replay) enter(e paxos.Enter, entries []paxos.Entry, chosen wire.Op) error {
	s := &r.saved
	switch {
	case e.Begins == paxos.Pending && r.entered && r.newest <= r.whole:
		// There is no later checkpoint, so nothing that follows was acknowledged.
		r.detached, r.pending = true, true
		return nil
	case e.Begins == paxos.Replaced || e.Begins == paxos.Pending:
		r.incomplete, r.detached, r.pending = errReplaced, true, false
		// If a checkpoint followed and could not be loaded, the disk has had more than this.
		r.damaged = r.damaged || r.newest > r.whole
		return nil
	case e.Begins == paxos.Empty && e.From != e.View.Epoch().Base():
		return fmt.Errorf("%w: the log of view %d begins after op %d", errBadRecord, e.View, e.From)
	case e.Begins == paxos.Empty:
		r.state.Empty(e.View.Epoch())
		*s = paxos.SavedState{Base: e.From, Chosen: e.From, Applied: e.From}
		r.kept, r.detached, r.pending = 0, false, false
	case r.detached:
		return nil
	}
	// Entries that are applied stay, and the records may repeat them.
	for e.From < s.Applied && len(entries) > 0 {
		e.From, entries = e.From+1, entries[1:]
	}
	if e.From < s.Applied || e.From > r.last() {
		return fmt.Errorf("%w: the log up to op %d would continue after op %d", errBadRecord, r.last(), e.From)
	}
	clear(s.Bodies[e.From-s.Base:])
	s.Bodies = s.Bodies[:e.From-s.Base]
	if e.View != s.View {
		s.Proposals = nil
	}
	s.View = e.View
	r.entered, r.incomplete, r.damaged = true, nil, false
	return r.extend(entries, chosen)
}

// extend appends entries to the log, and applies what is chosen.
func (r *replay) extend(entries []paxos.Entry, chosen wire.Op) error {
	s := &r.saved
	for _, e := range entries {
		if e.Op != r.last()+1 {
			return fmt.Errorf("%w: op %d follows op %d", errBadRecord, e.Op, r.last())
		}
		s.Bodies = append(s.Bodies, e.Body)
	}
	s.Chosen = max(s.Chosen, min(chosen, r.last()))
	for s.Applied < s.Chosen {
		body := s.Bodies[s.Applied-s.Base]
		s.Applied++
		r.state.Apply(s.Applied, body)
		r.kept += len(body)
	}
	for r.kept > r.keep && s.Base < s.Applied {
		r.kept -= len(s.Bodies[0])
		if r.reuse {
			wire.PutBuffer(s.Bodies[0])
		}
		s.Bodies[0] = nil // the array is still in use
		s.Bodies = s.Bodies[1:]
		s.Base++
	}
	return nil
}
