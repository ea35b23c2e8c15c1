package sim

import (
	"bytes"
	"slices"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/readcache"
	"github.com/anodekv/anode/shard/engine"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

// steppedEngine is the engine of a replica in a run with the offload read. It stops after each
// step, see [hosted.between]. From the frames that come and go, it concludes which answers the
// kernel must not have.
type steppedEngine struct {
	*engine.Engine
	s     *hosted
	cache *readcache.Cache
	// asked has the keys for which clients have wanted an entry.
	asked []entryName
	// proposed has the writes of the proposals that have arrived at the leader.
	proposed map[txn.ID][]txn.Write
	// These belong to the term of the last Ready. last has the transactions that have asked this
	// shard to commit at once, and have no record yet.
	lastTerm term
	promises []promise
	last     []txn.ID
	commits  []lastCommitOps
	// followedAt is when the followers have last confirmed a heartbeat, and probedAt when one has
	// last answered a read-index probe.
	followedAt, probedAt wire.Time
	// nodeUsers is the node's table at the last Ready. Another replica of the node may change that
	// at any time, so an entry may follow this one until the next Ready.
	nodeUsers perm.Table
}

// promise is an early reply whose transaction is not applied. Its entry is at or before an op.
type promise struct {
	id     txn.ID
	writes []txn.Write
	by     wire.Op
}

// lastCommitOps bounds the op with which the shard has committed as the last participant.
type lastCommitOps struct{ from, through wire.Op }

// step wraps the new engine of a replica, if the run has the offload read.
func (s *hosted) step(engine *engine.Engine) replica.Engine {
	if !s.c.plan.Kernel.Offloads.Has(replica.OffloadRead) {
		return engine
	}
	s.stepped = &steppedEngine{Engine: engine, s: s, proposed: map[txn.ID][]txn.Write{}}
	return s.stepped
}

func (e *steppedEngine) SetReadCache(c *readcache.Cache) {
	e.cache = c
	e.Engine.SetReadCache(c)
}

func (e *steppedEngine) Step(t replica.Instant, from wire.Addr, node string, f wire.Frame) {
	if f.Kind.FromClient() && e.State().Role.Leads {
		e.noteRequest(&f)
	}
	if f.Kind == wire.KindReadIndexReply {
		e.probedAt = t.Now
	}
	e.Engine.Step(t, from, node, f)
	e.s.between(false)
}

func (e *steppedEngine) Tick(t replica.Instant) {
	e.Engine.Tick(t)
	e.s.between(false)
}

func (e *steppedEngine) Ready(t replica.Instant) replica.Ready {
	before := e.Participant().Applied()
	e.nodeUsers = e.s.host.users.Table()
	r := e.Engine.Ready(t)
	if now := e.term(); now != e.lastTerm {
		e.lastTerm, e.promises, e.last, e.commits = now, nil, nil, nil
	}
	e.noteConfirmation()
	e.noteCommits(before)
	for _, reply := range r.Replies {
		var m txn.EarlyReply
		if reply.Kind == wire.KindEarly && txn.EarlyReplyBody.Decode(reply.Body, &m) == nil && m.Status != txn.StatusNo {
			e.promises = append(e.promises, promise{m.ID, e.proposed[m.ID], e.State().Last})
		}
	}
	e.promises = slices.DeleteFunc(e.promises, e.kept)
	e.s.between(false)
	return r
}

func (e *steppedEngine) noteConfirmation() {
	_, _, at := e.Core().Followed()
	e.followedAt = max(e.followedAt, at)
}

// noteRequest takes a frame of a client.
func (e *steppedEngine) noteRequest(f *wire.Frame) {
	switch kind, body := unwrap(f.Kind, f.Body); kind {
	case wire.KindRead:
		var m txn.ReadRequest
		if txn.ReadRequestBody.Decode(body, &m) != nil || m.Cache == 0 || len(m.Keys) == 0 {
			return
		}
		if name := (entryName{f.Ticket.Credential, string(m.Keys[0])}); !slices.Contains(e.asked, name) {
			e.asked = append(e.asked, name)
		}
	case wire.KindSubmit:
		if m := new(txn.Submit); f.Kind == wire.KindPropose && txn.SubmitBody.Decode(bytes.Clone(body), m) == nil {
			e.proposed[m.ID] = m.Work.Writes
		}
	case wire.KindPrepare:
		m := new(twopc.Prepare)
		if twopc.PrepareBody.Decode(bytes.Clone(body), m) != nil {
			return
		}
		if f.Kind == wire.KindPropose {
			e.proposed[m.ID] = m.Work.Writes
		}
		if _, known := e.Participant().Find(m.ID); m.Last != 0 && !known && !slices.Contains(e.last, m.ID) {
			e.last = append(e.last, m.ID)
		}
	}
}

// noteCommits records the commits as the last participant among the entries after an op.
func (e *steppedEngine) noteCommits(after wire.Op) {
	state := e.Participant()
	e.last = slices.DeleteFunc(e.last, func(id txn.ID) bool {
		record, known := state.Find(id)
		if known && record.Status == txn.StatusCommitted {
			e.commits = append(e.commits, lastCommitOps{after + 1, state.Applied()})
		}
		return known
	})
	e.commits = slices.DeleteFunc(e.commits, func(c lastCommitOps) bool { return c.from <= e.Core().DiskOp() })
}

// kept reports whether the transaction of a promise is applied.
func (e *steppedEngine) kept(p promise) bool {
	_, known := e.Participant().Find(p.id)
	return known || e.Participant().Applied() >= p.by
}

// promised reports whether a write of a key has got an early reply, and is not applied.
func (e *steppedEngine) promised(key []byte) bool {
	return slices.ContainsFunc(e.promises, func(p promise) bool {
		return slices.ContainsFunc(p.writes, func(w txn.Write) bool { return bytes.Equal(w.Key, key) }) && !e.kept(p)
	})
}

// notDurable reports whether an op is at or after a commit as the last participant that the disks
// lack.
func (e *steppedEngine) notDurable(op wire.Op) bool {
	return slices.ContainsFunc(e.commits, func(c lastCommitOps) bool { return op >= c.through && c.from > e.Core().DiskOp() })
}
