package engine

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/seal"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/leader"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/tapir"
)

// Saved is the state of a shard that is built from a journal when a replica starts.
type Saved struct {
	shard participant.Config
	known wire.Level // the newest feature level that this version knows
	newer bool       // a checkpoint has a later one
	state *participant.State
	// staging is the checkpoint while it is loaded, or nil.
	staging *participant.Staging
	batch   paxos.Batch
	// results are those of the last entry.
	results []participant.Result
}

// NewSaved returns the state of an empty log, for a version that knows the feature levels up to
// known.
func NewSaved(shard participant.Config, known wire.Level) *Saved {
	return &Saved{shard: shard, known: known, state: participant.New(shard)}
}

// Newer reports whether the state has a feature level that this version does not know.
func (s *Saved) Newer() bool { return s.newer || s.state.Level() > s.known }

// Empty begins a generation with an empty log.
func (s *Saved) Empty(e wire.Epoch) {
	s.state = participant.New(s.shard)
	s.state.RestoreEmpty(e.Generation())
}

// Load replaces the state by the state in a checkpoint. It has no effect if data ends with an
// error.
func (s *Saved) Load(op wire.Op, data io.Reader) error {
	staging := s.state.Stage()
	s.staging = staging
	defer func() { s.staging = nil }()
	buffer := make([]byte, 1<<20)
	for {
		n, err := data.Read(buffer)
		bad := staging.Add(buffer[:n])
		if s.newer = staging.Level() > s.known; s.newer || bad != nil {
			_, damage := io.Copy(io.Discard, data) // which may have changed the level
			s.newer = s.newer && damage == nil
			return errors.Join(bad, damage)
		}
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
	}
	if err := staging.Complete(); err != nil {
		return err
	}
	if staging.Op() != op {
		return fmt.Errorf("%w: it is the state after op %d, not %d", participant.ErrSnapshot, staging.Op(), op)
	}
	s.state = participant.New(s.shard)
	s.state.Restore(staging)
	return nil
}

// Apply applies the next entry, unless the state has become newer.
func (s *Saved) Apply(_ wire.Op, body []byte) {
	if s.Newer() {
		return
	}
	_ = paxos.DecodeBatch(body, &s.batch) // what cannot be decoded is applied as empty, as in Engine.apply
	s.results = applyBatch(s.state, s.state.Applied()+1, &s.batch, nil)
	// The replica that wrote the journal has closed its gaps. A start must not need more memory.
	for s.state.Tidy(false) {
	}
}

// Footprint returns the memory of what was loaded so far. The reader of [Saved.Load] may call it.
func (s *Saved) Footprint() int64 {
	if s.staging != nil {
		return s.staging.Footprint()
	}
	return s.state.Footprint()
}

// State returns the state.
func (s *Saved) State() *participant.Reader { return &s.state.Reader }

// Results returns what the commands of the last entry did. The next entry overwrites them.
func (s *Saved) Results() []participant.Result { return s.results }

// AddStored adds an entry or a proposal that only the offload has stored to the records for the
// journal, decrypted and in memory of its own. It leaves out a proposal that nobody may rely on,
// see [Engine.Acked]. After an error the saved state is incomplete.
//
// The node may have had other keys, or another mode, when the offload stored the frame. So a
// proposal is checked with the keys of its own ticket. The journal keeps no cells.
func (s *Saved) AddStored(to *paxos.JournalRecords, c *seal.Cipher, stored wire.Frame) error {
	f, err := c.OpenStored(stored, new([]byte))
	switch {
	case errors.Is(err, seal.ErrForged):
		return nil // otherwise any user could make a replica incomplete
	case err != nil:
		return fmt.Errorf("%w: the key file has lost a key since the node was killed", err)
	}
	body := bytes.Clone(f.Body)
	if f.Kind != wire.KindPropose {
		to.Entries, to.Chosen = append(to.Entries, paxos.Entry{Op: f.Op, Body: body}), f.Chosen
		return nil
	}
	p, _ := wire.ParseProposal(body)
	d := s.state.NewDecoder()
	if proposal, ok := checkProposal(&d, s.State(), &p, f.Ticket.Credential, tapir.KeysOf(c.Keys(), f.Ticket)); ok {
		to.Proposals = append(to.Proposals, proposal)
	}
	return nil
}

// Resume returns the engine of a replica that has started with a saved state. If the core does not
// continue from it, because it belongs to a generation that was given up, the log begins empty.
func Resume(core *paxos.Core, saved *Saved, cfg leader.Config) *Engine {
	if core.Delivered() != saved.state.Applied() && !core.HoldsCopy() {
		return newEngine(core, participant.New(saved.shard), cfg)
	}
	return newEngine(core, saved.state, cfg)
}

// Synced reports that the log of a view is on disk up to an op.
func (e *Engine) Synced(t replica.Instant, view wire.View, op wire.Op) {
	e.core.Synced(t.Now, view, op)
}

// OnDisk reports that the log of a view survives a power loss up to an op.
func (e *Engine) OnDisk(t replica.Instant, view wire.View, op wire.Op) {
	e.core.OnDisk(t.Now, view, op)
}

// DiskLags reports whether the disk is behind the journal by more than the loss window.
func (e *Engine) DiskLags(t replica.Instant, lags bool) { e.core.DiskLags(t.Now, lags) }

// Checkpoint returns a snapshot of the present state, and the records with which a journal
// continues after it. It returns false while the replica has no state of its own. Another goroutine
// may read the snapshot. It is released in the replica's goroutine.
func (e *Engine) Checkpoint() (*participant.Snapshot, *paxos.JournalRecords, bool) {
	rest, ok := e.core.Restate(e.state.Applied())
	if !ok || e.state.Dropped() {
		return nil, nil, false
	}
	return e.state.Snapshot(), rest, true
}

// DataBytes returns how much data the shard holds, with its history.
func (e *Engine) DataBytes() int64 { return e.state.Store().Stats().Live + e.state.History().Bytes() }
