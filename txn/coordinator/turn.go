package coordinator

import (
	"cmp"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator/times"
	"github.com/anodekv/anode/txn/turn"
)

// openTurn is a turn that this client has, or waits for.
type openTurn struct {
	rank   uint64
	shards []wire.ShardID
	// asking is the last request. Once it is answered, until is when the turn ends.
	asking *read
	length wire.Duration
	until  wire.Time
	// pipelined means that its commit announces its writes at the only shard.
	pipelined bool
	// needs are the shards of its transaction's latest operation.
	needs []wire.ShardID
}

// spreadsOutage reports whether a turn keeps writers waiting at one shard, while its transaction
// needs another shard that does not serve.
func (t *openTurn) spreadsOutage(now wire.Time, c *Coordinator, needs []wire.ShardID) bool {
	cause, down := c.Down(now, ClassRead, needs...)
	return down && slices.ContainsFunc(t.shards, func(shard wire.ShardID) bool { return shard != cause.Group })
}

// isIgnored reports whether a turn at several shards waits for one that says nothing about it. A
// leader whose log stands still does that, while it answers other requests.
func (t *openTurn) isIgnored(now wire.Time, c *Coordinator) bool {
	return len(t.shards) > 1 && slices.ContainsFunc(t.asking.requests, func(req *request) bool {
		usual, unheard := c.sender.Unheard(&req.Request)
		return unheard && now >= usual.Add(c.shard(req.Shard.ID).lateness.patience())
	})
}

// turns are the open turns, by rank. dueAt is when to look after them.
type turns struct {
	open  []*openTurn
	dueAt wire.Time
}

func (all *turns) search(rank uint64) (int, bool) {
	return slices.BinarySearchFunc(all.open, rank, func(t *openTurn, rank uint64) int { return cmp.Compare(t.rank, rank) })
}

// TakeTurn asks for a turn at the parts that are not granted, and stores the answers there. Its
// result is [ResultValues]. The keys replace those that the turn has had before.
//
// The turn lasts until its transaction has succeeded, until [Coordinator.EndTurn], or for its
// length.
func (c *Coordinator) TakeTurn(now wire.Time, token uint64, r *turn.Request) {
	defer c.check()
	if !c.admit(token, c.limitFor(false).callers) {
		return
	}
	if len(c.turns.open) == 0 {
		c.turns.dueAt = now.Add(times.SignOfLife)
	}
	i, found := c.turns.search(r.Rank)
	if !found {
		c.turns.open = slices.Insert(c.turns.open, i, &openTurn{rank: r.Rank})
	}
	t := c.turns.open[i]
	t.shards = slices.DeleteFunc(t.shards, func(shard wire.ShardID) bool { return r.Find(shard) != nil })
	t.tellEnd(c)
	t.shards, t.length, t.asking = t.shards[:0], r.Length, &read{token: token, turn: t}
	t.pipelined = len(r.Reads) > 0
	t.asking.Values = make([]txn.Value, len(r.Reads))
	for i := range r.Parts {
		p := &r.Parts[i]
		if t.shards = append(t.shards, p.Shard); p.Granted && found {
			continue
		}
		req := c.addRequest(t.asking, wire.KindRead, p.Shard)
		for slot := range r.Reads {
			req.slots = append(req.slots, slot)
		}
		req.part, req.Body = p, txn.AppendRead(req.Body, &txn.TurnRequest{
			Nonce: req.nonce, Ownership: req.version, Restore: c.restore,
			Rank: r.Rank, Purpose: r.Purpose, Stable: p.Stable, Written: p.Written, Eager: true, Reads: r.Reads,
		})
	}
	c.sendRead(now, t.asking, ResultValues)
}

// onTurn handles the answer of one shard.
func (req *request) onTurn(now wire.Time, r *txn.ReadReply) {
	p, t := req.part, req.read.turn
	if p.Granted, p.Applied = r.Granted, r.Applied; len(r.Stable) > 0 {
		p.Stable = turn.Clone(r.Stable)
	}
	t.until = now.Add(t.length)
}

// ProlongTurn moves the end of a turn. Its first reads may wait for locks, which should not count.
func (c *Coordinator) ProlongTurn(rank uint64, by wire.Duration) {
	if i, found := c.turns.search(rank); found {
		c.turns.open[i].until = c.turns.open[i].until.Add(by)
	}
}

// UseInTurn says which shards the next operation in a turn needs. If one of them does not serve,
// the turn ends, so that writers at the other shards do not wait for the outage.
func (c *Coordinator) UseInTurn(now wire.Time, rank uint64, shards []wire.ShardID) {
	i, found := c.turns.search(rank)
	if !found {
		return
	}
	t := c.turns.open[i]
	t.needs = append(t.needs[:0], shards...)
	if t.spreadsOutage(now, c, shards) {
		c.EndTurn(rank)
	}
}

// used records that a transaction has succeeded at a shard, which has ended its turn there.
func (all *turns) used(rank uint64, at wire.ShardID) {
	if i, found := all.search(rank); found {
		all.open[i].shards = slices.DeleteFunc(all.open[i].shards, func(shard wire.ShardID) bool { return shard == at })
	}
}

// EndTurn ends a turn, unless it has ended. If the message is lost, the leader notices the silence.
func (c *Coordinator) EndTurn(rank uint64) {
	if i, found := c.turns.search(rank); found {
		c.turns.open[i].tellEnd(c)
		c.turns.open = slices.Delete(c.turns.open, i, i+1)
	}
}

func (t *openTurn) tellEnd(c *Coordinator) {
	body := txn.AppendRead(nil, txn.TurnEnd{Rank: t.rank})
	for _, id := range t.shards {
		c.sender.TellLeader(c.shard(id).route, wire.KindRead, body)
	}
}

// tellAlive leaves out the shards that have not answered. They get copies of the request instead.
func (t *openTurn) tellAlive(c *Coordinator) {
	body := txn.AppendRead(nil, txn.TurnAlive{Rank: t.rank})
	for _, id := range t.shards {
		if !slices.ContainsFunc(t.asking.requests, func(req *request) bool { return req.Shard.ID == id }) {
			c.sender.TellLeader(c.shard(id).route, wire.KindRead, body)
		}
	}
}

// tickTurns ends the turns whose callers take too long, or need a shard that does not serve. It
// shows that the other turns are in use. A request for a turn at several shards ends without one
// if a shard does not serve, because the other shards would keep writers waiting meanwhile.
func (c *Coordinator) tickTurns(now wire.Time) {
	if len(c.turns.open) == 0 || now < c.turns.dueAt {
		return
	}
	c.turns.dueAt = now.Add(times.SignOfLife)
	for _, t := range slices.Backward(c.turns.open) {
		switch waits := c.operations[t.asking.token].read == t.asking; {
		case !waits && now >= t.until:
			c.EndTurn(t.rank)
		case !waits && t.spreadsOutage(now, c, t.needs):
			c.EndTurn(t.rank)
		case waits && (t.spreadsOutage(now, c, t.shards) || t.isIgnored(now, c)):
			c.cancelRead(t.asking)
			c.EndTurn(t.rank)
		default:
			t.tellAlive(c)
		}
	}
}

// KeepVersionsAt tells all replicas of some shards that this client still reads at a time, and that
// a transaction of some age is open. Zero means none. Replicas remember that for some seconds.
func (c *Coordinator) KeepVersionsAt(wanted func(wire.ShardID) bool, time txn.Timestamp, age wire.Duration) {
	body := txn.AppendRead(nil, txn.KeepVersions{Since: time, Age: age})
	for shard := range wire.ShardID(c.layout.Shards()) {
		if wanted(shard) && !c.removed(shard) {
			c.sender.TellAll(c.shard(shard).route, wire.KindRead, body)
		}
	}
}
