package leader

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/readcache"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/fastpath"
	"github.com/anodekv/anode/txn/gate"
	"github.com/anodekv/anode/txn/participant"
)

// readCache prepares the answers that the kernel hands out, see docs/design/read-cache.md.
//
// Invariant: an entry is what this leader would answer now, at once, to that credential. So a key's
// entries go before anything can show a newer value: before an early reply, when the key gets a
// lock, and before the store writes it. All entries go when their basis changes.
type readCache struct {
	l     *Leader
	table *readcache.Cache // or nil
	// basis is that of the entries while the table is active.
	basis cacheBasis
	// offeredTo is the client that has got the last offer.
	offeredTo wire.Addr
	// answer and encoded are memory for one answer to a read.
	answer, encoded []byte
}

// cacheBasis is what all entries depend on, beside their keys.
type cacheBasis struct {
	members fastpath.Members
	// ownership is the version of the slots. reclaiming means that the shard doubts them.
	ownership  wire.Op
	reclaiming bool
	gate       gate.Gate
	// The users of the shard and of the node, by their digests.
	shardUsers, nodeUsers uint64
	shift                 txn.Timestamp // of the expiries
}

// Use sets the memory for the answers.
func (c *readCache) Use(table *readcache.Cache) { c.table = table }

func (c *readCache) active() bool { return c.table != nil && c.table.Active() }

// end ends all entries.
func (c *readCache) end() {
	if c.table != nil {
		c.table.End()
		c.l.state.Store().Observe(nil)
	}
}

func (c *readCache) presentBasis() cacheBasis {
	l := c.l
	return cacheBasis{
		members: l.fast.members, ownership: l.state.Ownership().Version, reclaiming: l.mover.Reclaiming(), gate: participant.GateOf(l.state),
		shardUsers: l.state.Users().Digest(), nodeUsers: l.users.ofNode().Digest(), shift: l.state.Store().Shift(),
	}
}

// follow ends all entries if their basis has changed, and otherwise extends the kernel's deadlines.
// It runs before any answer or vote leaves.
func (c *readCache) follow() {
	switch l := c.l; {
	case !c.active():
	case !l.fast.open || c.basis != c.presentBasis():
		c.end()
	default:
		c.table.Extend(l.users.confirmedUntil, l.fast.lease, int64(l.wallAhead))
	}
}

// applied takes the results of an entry, before the leader acts on them. The store has reported the
// keys that the entry has written.
func (c *readCache) applied(results []participant.Result) {
	if !c.active() {
		return
	}
	for i := range results {
		if r := &results[i]; r.Voted {
			locks, _ := participant.Locks{Reader: c.l.state}.Vote(r.ID)
			c.forget(locks)
		}
	}
	c.follow()
}

// forget removes the entries of the keys that some work writes. It may be nil.
func (c *readCache) forget(work *txn.Work) {
	if work == nil || !c.active() {
		return
	}
	for i := range work.Writes {
		c.table.Forget(work.Writes[i].Key)
	}
}

// begin makes the table active for the present basis, and reports whether it could.
func (c *readCache) begin() bool {
	c.follow()
	if c.active() {
		return true
	}
	c.basis = c.presentBasis()
	if !c.table.Begin(c.basis.ownership) {
		return false
	}
	c.l.state.Store().Observe(c.table.Forget)
	c.follow()
	return c.active()
}

// offer gives the kernel the answer to a plain read of one key, if it may have it. It returns the
// offer for the reply, or nil. That is good until the next call.
func (c *readCache) offer(r *read, reply *txn.ReadReply) []byte {
	l := c.l
	if c.table == nil || !l.fast.open || !c.table.Serves(r.from) || !c.begin() {
		return nil
	}
	id, key, v := r.from.Ticket.Credential, r.Keys[0], &reply.Values[0]
	keys := c.table.Offer(id)
	if keys == nil {
		return nil
	}
	offer := fastpath.Offer{Had: c.table.Has(id, key), Leased: l.now < l.fast.lease, Keys: keys.Bytes()}
	offer.Sole, c.offeredTo = r.from.Addr == c.offeredTo, r.from.Addr
	if offer.Had && r.Cache == fastpath.Tried && readcache.Sampled(r.nonce) {
		c.countHits(r, len(key)+len(v.Value))
	}
	if !offer.Had && c.mayAdd(r, v) {
		c.answer = fastpath.AppendAnswer(c.answer[:0], v, reply.Applied)
		c.table.Add(id, key, c.answer)
	}
	c.encoded = offer.Append(c.encoded[:0])
	return c.encoded
}

// mayAdd reports whether the answer that a read gets now stays right until its entry is removed. A
// read is not answered while its key is locked.
func (c *readCache) mayAdd(r *read, v *txn.Value) bool {
	switch l := c.l; {
	case !r.Linearizable, len(v.Value) > fastpath.MaxValue: // a read in a transaction precedes a write
		return false
	case !v.Found: // its answer ages without a write, and a validation would then fail for ever
		return false
	case l.order.Promised(r.Keys, nil) != 0: // by a command that came after the read
		return false
	case participant.GateOf(l.state).Closed(): // other clients can have the credential of the restore
		return false
	case l.shard.NotDurable.Has(v.At.Op):
		return false
	default: // the node's users may have changed since the read was checked, and before the basis was
		return !l.users.forbids(r)
	}
}

// countHits counts the other reads for which a sample of the kernel's hits stands.
func (c *readCache) countHits(r *read, bytes int) {
	const others = readcache.SampleOf - 1
	l := c.l
	l.meter.Calls(l.now, r.from, others)
	l.meter.Bytes(l.now, r.from, others*bytes)
	l.meter.Keys(l.now, others, func(int) []byte { return r.Keys[0] })
	l.traffic.Of(r.kind).addCalls(0, others)
	if r.fast {
		l.traffic.FastReads += others
	}
}
