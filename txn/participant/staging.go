package participant

import (
	"encoding/binary"
	"fmt"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/codec"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/changelog"
	"github.com/anodekv/anode/txn/mvcc"
)

// maxItem bounds one item of a snapshot in bytes. The longest one is the record of a prepared
// transaction. Without its values, the body may grow by a small factor when it is encoded again.
const maxItem = 2 * txn.MaxCommandBytes

// Staging is a snapshot that is being received. It is kept apart from the state until it is
// complete. Its head determines how much it may contain.
type Staging struct {
	head    snapshotHead
	begun   bool // the head has arrived
	state   State
	pending []byte   // the beginning of an item that is not complete
	session *session // the last one
	// versions and sessions count what has arrived.
	versions, sessions int
	history            changelog.Loader
	users              []perm.Record // until all have arrived
	decoder            wire.Decoder  // for versions; a local one would be allocated each time
	// discard is set if the snapshot is only verified. Versions, sessions and locks are not kept.
	discard *lastVersion
}

// Stage begins a snapshot that can replace this state. It does not change the state before
// [State.Restore].
func (r *Reader) Stage() *Staging {
	return &Staging{state: State{newReader(NewDecoder(r.shard, r.decoder.keys), r.generation, r.history.Limit())}}
}

// Add adds the next bytes of the stream. After an error the staging is of no use.
func (g *Staging) Add(data []byte) error {
	g.pending = append(g.pending, data...)
	rest := g.pending
	for {
		length, n := binary.Uvarint(rest)
		switch {
		case n < 0 || length > maxItem || n > 0 && length == 0:
			return fmt.Errorf("%w: an item of %d bytes", ErrSnapshot, length)
		case n == 0 || length > uint64(len(rest)-n):
			if len(rest) < len(g.pending) {
				g.pending = append(g.pending[:0], rest...)
			}
			return nil
		}
		if err := g.add(rest[n : n+int(length)]); err != nil {
			return err
		}
		rest = rest[n+int(length):]
	}
}

// add adds one item. The first one must be the head, and no other one.
func (g *Staging) add(item []byte) error {
	kind, body := item[0], item[1:]
	if (kind == itemHead) == g.begun {
		return fmt.Errorf("%w: the head is missing or comes twice", ErrSnapshot)
	}
	switch kind {
	case itemHead:
		return g.addHead(body)
	case itemVersion:
		return g.addVersion(body)
	case itemSession:
		return g.addSession(body)
	case itemRecord:
		return g.addRecord(body)
	case itemChanges:
		return g.addChanges(body)
	case itemUser:
		return g.addUser(body)
	}
	return fmt.Errorf("%w: an item of kind %d", ErrSnapshot, kind)
}

func (g *Staging) addHead(body []byte) error {
	if err := wire.DecodeValue(body, &g.head); err != nil {
		return fmt.Errorf("%w: head: %w", ErrSnapshot, err)
	}
	h, s := &g.head, &g.state
	g.begun = true
	s.applied, s.level, s.clock, s.undated = h.Op, h.Level, h.Clock, h.Undated
	s.unreadable, s.alarms, s.counts = h.Unreadable, h.Alarms, h.Counts
	s.recent, s.endings = newRecentCommits(h.Recent), h.Endings
	s.steps = h.Steps
	s.unproven = h.Unproven
	s.gate = h.Gate
	s.store.SetShift(h.Steps.Shift)
	if g.discard == nil {
		s.store.Reserve(h.Versions)
	}
	if !meaning(h.Level).usesXXH64() {
		s.store.UseXXH3From(h.XXH3From)
	}
	s.store.LoadFloor(txn.Position{Op: h.FloorOp, Index: h.FloorIndex})
	s.store.LoadHorizon(h.Horizon)
	if h.Ownership != nil {
		*s.own.change() = *h.Ownership
		s.slotsChanged()
	}
	if h.History == nil {
		h.History = &changelog.Head{Forgotten: h.Clock}
	}
	g.history = s.history.Load(h.Op, *h.History)
	return nil
}

func (g *Staging) addVersion(body []byte) error {
	var v snapshotVersion
	g.decoder.Reset(body)
	v.fields(codec.From(&g.decoder))
	if err := g.decoder.Finish(); err != nil {
		return fmt.Errorf("%w: version: %w", ErrSnapshot, err)
	}
	g.versions++
	if g.versions > g.head.Versions || g.sessions > 0 {
		return fmt.Errorf("%w: too many versions", ErrSnapshot)
	}
	at := txn.Position{Op: v.Op, Index: v.Index}
	version := mvcc.Version{At: at, Time: v.Time, Value: v.Value, Deleted: v.Deleted, Expires: v.Expires}
	if g.discard != nil {
		return g.discard.load(g.state.store, v.Key, &version)
	}
	if err := g.state.store.Load(v.Key, version); err != nil {
		return fmt.Errorf("%w: %w", ErrSnapshot, err)
	}
	return nil
}

func (g *Staging) addSession(body []byte) error {
	var s snapshotSession
	if err := wire.DecodeValue(body, &s); err != nil {
		return fmt.Errorf("%w: session: %w", ErrSnapshot, err)
	}
	g.sessions++
	if g.sessions > g.head.Sessions || g.session != nil && s.Client <= g.session.client {
		return fmt.Errorf("%w: too many sessions", ErrSnapshot)
	}
	g.session = s.session()
	if g.discard == nil {
		g.state.setSession(g.session)
	}
	g.state.count(g.session, quotaKey{s.Host, s.DeletesOnly})
	g.state.digest += g.session.digest()
	return nil
}

func (g *Staging) addRecord(body []byte) error {
	var i snapshotRecord
	if err := wire.DecodeValue(body, &i); err != nil {
		return fmt.Errorf("%w: record: %w", ErrSnapshot, err)
	}
	s := g.session
	if s == nil || g.state.records >= g.head.Records || len(s.records) > 0 && i.Seq <= s.records[len(s.records)-1].id.Seq {
		return fmt.Errorf("%w: too many records", ErrSnapshot)
	}
	r, err := i.record(s.client)
	if err != nil {
		return err
	}
	g.state.addRecord(s, r)
	if r.id.Seq < s.tooLate() && r.needed() && r.prepare == nil {
		g.state.orphans.Set(r.id)
	}
	if r.prepare != nil && g.discard == nil {
		g.state.locks.Lock(r.id, &r.prepare.Work)
	}
	return nil
}

func (g *Staging) addChanges(body []byte) error {
	var b changelog.Block
	err := wire.DecodeValue(body, &b)
	if err == nil {
		err = g.history.Add(b)
	}
	if err != nil {
		return fmt.Errorf("%w: changes: %w", ErrSnapshot, err)
	}
	return nil
}

func (g *Staging) addUser(body []byte) error {
	r, err := perm.Decode(body)
	if err != nil {
		return fmt.Errorf("%w: user: %w", ErrSnapshot, err)
	}
	if len(g.users) >= g.head.Users {
		return fmt.Errorf("%w: too many users", ErrSnapshot)
	}
	if g.users = append(g.users, r); len(g.users) == g.head.Users {
		g.state.users = g.state.users.Merge(g.users...)
	}
	return nil
}

// Op returns the last op that the snapshot contains. It is known when the head has arrived.
func (g *Staging) Op() wire.Op { return g.head.Op }

// Level returns the feature level of the snapshot, and 0 before the head has arrived. Only a
// replica that knows the level may use the snapshot.
func (g *Staging) Level() wire.Level { return g.head.Level }

// Clock returns the shard's clock in the snapshot. It is known when the head has arrived.
func (g *Staging) Clock() txn.Timestamp { return g.head.Clock }

// Undated bounds the commit timestamps that may not be the times of day of their commits, because
// the shard's clock was ahead or the wall clocks have stepped. It is known when the head has
// arrived.
func (g *Staging) Undated() txn.Timestamp {
	if g.head.Steps.Clock != 0 {
		return g.head.Clock
	}
	return g.head.Undated
}

// Shift is the shift of [Reader.Steady]. It is known when the head has arrived.
func (g *Staging) Shift() txn.Timestamp { return g.head.Steps.Shift }

// HasUsers reports whether the snapshot has user records. It is known when the head has arrived.
func (g *Staging) HasUsers() bool { return g.head.Users > 0 }

// Endings come from the state, see [Reader.Endings].
func (g *Staging) Endings() []Ending { return g.head.Endings }

// Complete returns an error if something is missing or wrong after the last piece. The state must
// have the same hash as its source.
func (g *Staging) Complete() error {
	switch {
	case !g.begun || len(g.pending) > 0 || g.state.users.Len() != g.head.Users:
		return fmt.Errorf("%w: it is not complete", ErrSnapshot)
	case g.versions != g.head.Versions || g.sessions != g.head.Sessions || g.state.records != g.head.Records:
		return fmt.Errorf("%w: %d versions, %d sessions, %d records of %d, %d, %d", ErrSnapshot,
			g.versions, g.sessions, g.state.records, g.head.Versions, g.head.Sessions, g.head.Records)
	case !g.history.Complete():
		return fmt.Errorf("%w: %w", ErrSnapshot, changelog.ErrMalformed)
	case g.state.Hash() != g.head.Hash:
		return fmt.Errorf("%w: the state after op %d has another hash than its source", ErrSnapshot, g.head.Op)
	}
	return nil
}

// Restore replaces the whole state by a snapshot, which must be complete and not older. The
// snapshot belongs to the state from then on.
func (s *State) Restore(g *Staging) {
	if g.head.Op < s.applied {
		panic(fmt.Sprintf("participant: the state after op %d would replace that after op %d", g.head.Op, s.applied))
	}
	if err := g.Complete(); err != nil {
		panic(err)
	}
	g.state.store.Loaded()
	s.Reader = g.state.Reader
	s.generation = g.head.Op.Generation() // the snapshot may begin a generation
}
