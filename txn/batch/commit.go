package batch

import (
	"bytes"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator"
	"github.com/cespare/xxhash/v2"
)

// Merged transactions. The commits of an iteration that have the same participants become one
// transaction, whose parts they are. All their callers wait during the whole commit, and no two
// have a key in common, unless both only add to it. So the order of the parts is serial, and fits
// real time.
//
// With different participants, a shard that is down would block callers that do not need it.

const (
	// maxMergedEntries bounds the reads and writes of a transaction that is merged.
	maxMergedEntries = 32
	// maxMergedBytes bounds a request of small transactions however large datagrams are. More would
	// save little, and one conflict would cost many.
	maxMergedBytes = 4 << 10
	// These are what the encoding adds to a key that is read, without its position, to one that is
	// written, to an expiry, to a request in its log entry, and to that for each participant.
	readOverhead, writeOverhead = 6, 10
	expiryOverhead              = 8
	requestOverhead             = wire.HeaderSize + 116
	participantOverhead         = 20
	credentialOverhead          = 9
	withdrawalOverhead          = 25
)

// merger is the memory for merging the commits of an iteration.
type merger struct {
	open []*batch
	// used has the hashes of the keys in open, with their calls. A collision only makes a
	// transaction go alone.
	used  map[uint64]*call
	works []txn.Work
}

// Commit is [coordinator.Coordinator.Commit].
func (c *Coordinator) Commit(now wire.Time, token uint64, m coordinator.Commit) {
	if m.Counter != "" {
		c.commitAtCounter(now, token, &m)
		return
	}
	if !m.MayMerge() {
		c.Coordinator.Commit(now, token, m)
		return
	}
	k := c.newCall(now, token)
	k.commits, k.work = true, m.Work
	if !c.apart && c.mergeable(k) && !c.load.contended() {
		if c.MayMerge(now, k.shards, &k.work) {
			c.enqueue(&c.commits, k)
			return
		}
		k.sent = now
	}
	c.load.fade()
	c.load.begin(k)
	c.sendAlone(now, k)
}

// mergeable reports whether a transaction is of a kind that is merged, and finds its participants.
// Operations can fail, so only a hot key makes them worth it. Deletes may use a reserve that is not
// for others.
func (c *Coordinator) mergeable(k *call) bool {
	w := &k.work
	if len(w.Reads)+len(w.Writes) > maxMergedEntries || len(w.Ranges) > 0 || w.HasOperations() && !c.addsLast(w) ||
		c.ClassOf(w, nil) != coordinator.ClassWrite {
		return false
	}
	if w.HasRequirements() {
		return false
	}
	owned := true
	add := func(key []byte, size int) {
		shard, ok := k.layout.Of(key)
		owned = owned && ok
		i, found := slices.BinarySearch(k.shards, shard)
		if !found {
			k.shards, k.bytes = slices.Insert(k.shards, i, shard), slices.Insert(k.bytes, i, 0)
		}
		k.bytes[i] += size
	}
	for i := range w.Reads {
		r := &w.Reads[i]
		add(r.Key, readOverhead+len(r.Key)+uintBytes(uint64(r.At.Op))+uintBytes(uint64(r.At.Index)))
	}
	for i := range w.Writes {
		x := &w.Writes[i]
		if len(x.Key) == 0 { // it would stand for the key of a read
			return false
		}
		size := writeOverhead + len(x.Value) + len(x.Old)
		if !k.reads(x.Key) {
			size += len(x.Key) + 1
		}
		if x.Expiry != 0 {
			size += expiryOverhead
		}
		add(x.Key, size)
	}
	return owned && 3*slices.Max(k.bytes) <= 2*c.requestRoom(k)
}

// uintBytes returns the size of an encoded number.
func uintBytes(n uint64) int {
	var memory [9]byte
	return len(wire.AppendUint(memory[:0], n))
}

func (k *call) reads(key []byte) bool {
	return slices.ContainsFunc(k.work.Reads, func(r txn.Read) bool { return bytes.Equal(r.Key, key) })
}

func (k *call) writes(key []byte) bool {
	return slices.ContainsFunc(k.work.Writes, func(w txn.Write) bool { return bytes.Equal(w.Key, key) })
}

// requestRoom returns the bytes of work at each participant for a merged transaction with this one.
// The log entry of small ones must fit into a packet, so that the kernels of followers store it on
// every device. Those of which no two fit share a GSO batch.
func (c *Coordinator) requestRoom(k *call) int {
	overhead := requestOverhead + len(k.shards)*participantOverhead
	if c.cfg.Credential != 0 {
		overhead += credentialOverhead
	}
	if len(k.shards) > 1 {
		overhead += withdrawalOverhead
	}
	if room := min(c.datagramBytes(), maxMergedBytes) - overhead; 2*slices.Max(k.bytes) <= room || !c.usesGSOBatches() {
		return room
	}
	return gsoBatchBytes - overhead
}

// sendCommits sends the commits in the queue. Those that go alone follow the merged ones, so that
// they are the ones to lose a common key.
func (c *Coordinator) sendCommits(now wire.Time) {
	m, calls, limit := &c.merger, c.commits, c.load.maxParts()
	for _, k := range calls {
		if c.outdated(k) {
			continue
		}
		c.load.begin(k)
		if len(calls) == 1 && len(k.failed) == 0 || !m.claimKeys(k) {
			k.sent = now
			c.separate(k)
			continue
		}
		c.commitBatch(k, limit).join(k, 0)
	}
	// Datagrams and log entries are filled in order, and only small requests fit together.
	slices.SortStableFunc(m.open, func(a, b *batch) int { return slices.Max(a.bytes) - slices.Max(b.bytes) })
	for _, b := range m.open {
		c.sendMerged(now, b)
	}
	if len(m.open) > 0 {
		clear(m.used)
	}
	m.open = m.open[:0]
	clear(calls)
	c.commits = calls[:0]
}

// claimKeys reports whether no other transaction of the iteration has a key of this one. Otherwise
// two increments could be validated against one version.
func (m *merger) claimKeys(k *call) bool {
	claim := func(key []byte) bool {
		hash := xxhash.Sum64(key)
		if other := m.used[hash]; other != nil {
			return other == k || k.onlyAddsTo(key) && other.onlyAddsTo(key)
		}
		m.used[hash] = k
		return true
	}
	for i := range k.work.Reads {
		if !claim(k.work.Reads[i].Key) {
			return false
		}
	}
	for i := range k.work.Writes {
		if !claim(k.work.Writes[i].Key) {
			return false
		}
	}
	return true
}

// commitBatch returns a batch of this iteration with room for a transaction, and takes the room.
func (c *Coordinator) commitBatch(k *call, limit int) *batch {
	m, room := &c.merger, c.requestRoom(k)
	for _, b := range slices.Backward(m.open) {
		if !slices.Equal(b.shards, k.shards) {
			continue
		}
		if b.room != room {
			continue
		}
		fits := len(b.members) < limit
		for i := range k.bytes {
			fits = fits && b.bytes[i]+k.bytes[i] <= room
		}
		if !fits {
			break
		}
		for i := range k.bytes {
			b.bytes[i] += k.bytes[i]
		}
		return b
	}
	b := c.pool.getBatch()
	b.commits, b.shards, b.bytes = true, append(b.shards, k.shards...), append(b.bytes, k.bytes...)
	b.room, m.open = room, append(m.open, b)
	return b
}

// sendMerged sends a batch, or lets its members go alone. The coordinator encodes it at once, so
// the memory of a caller that leaves is not needed any more.
//
// A single transaction that has failed for another one is still sent as a batch. It may meet the
// locks of its first attempt, and only the result of a batch can be taken back.
func (c *Coordinator) sendMerged(now wire.Time, b *batch) {
	m, first := &c.merger, b.members[0].call
	single := len(b.members) == 1 && len(first.failed) == 0
	adds := slices.ContainsFunc(b.members, func(m member) bool { return m.call.work.Additions() > 0 })
	if adds && !c.MayMergeSums(now, &first.work) {
		single = true
	}
	if single || !c.hasRoomFor(now, first) || !c.MayMerge(now, b.shards, &first.work) {
		for _, member := range b.members {
			member.call.batches, member.call.sent = member.call.batches[:0], now
			c.separate(member.call)
		}
		c.pool.putBatch(b)
		return
	}
	for _, member := range b.members {
		m.works = append(m.works, member.call.work)
	}
	b.adders = c.adders(m.works)
	c.register(now, b)
	c.CommitMerged(now, b.token, m.works, 0)
	clear(m.works)
	m.works = m.works[:0]
}

// leaveCommit cancels one member of a merged transaction. It is never sent again, so the outcome of
// that transaction is its own.
func (c *Coordinator) leaveCommit(now wire.Time, k *call) {
	b := k.batches[0]
	done, sent := c.Leave(b.token)
	if !sent {
		k.cancelled = true
		return
	}
	c.stats.Left++
	k.leaveBatches()
	c.complete(k, &done)
	if b.left == 0 {
		c.Coordinator.Cancel(now, b.token)
	}
}

// endCommits gives the members of a merged transaction their results, or sends them again.
func (c *Coordinator) endCommits(b *batch, done *coordinator.Completion) {
	sums := done.Sums
	for part, m := range b.members {
		k := m.call
		if k == nil {
			continue
		}
		k.batches, done.Part = k.batches[:0], part
		if done.Outage { // the owner sends each part again when the shard serves
			c.complete(k, done)
			continue
		}
		switch done.Result {
		case coordinator.ResultCommitted:
			if len(b.members) > 1 {
				c.stats.Commits++
			}
			c.load.conflicts.add(false)
			done.Sums = b.sumsOf(part, sums)
			c.complete(k, done)
		case coordinator.ResultConflict, coordinator.ResultRejected, coordinator.ResultFailed, coordinator.ResultOverloaded,
			coordinator.ResultCancelled:
			c.retry(k, done)
		case coordinator.ResultMoved: // its caller retries it
			c.complete(k, done)
		default: // it may be committed, so nobody is sent again
			c.complete(k, done)
		}
	}
}

// retry handles a member of a merged transaction that certainly has no effect.
//
// A conflict is its own if it has read the key. But the key may only be locked. So a member goes
// alone if it could wait for that, which a merged transaction does not: if it only writes the key,
// or has one participant. After a second failure it goes alone in any case, because the locks of
// its first attempt may have been the cause.
func (c *Coordinator) retry(k *call, done *coordinator.Completion) {
	named := done.Result == coordinator.ResultConflict && len(done.Key) > 0 && len(k.failed) == 0
	reads := k.reads(done.Key)
	own := named && (reads || k.writes(done.Key))
	if own || done.Result == coordinator.ResultFailed && k.writes(done.Key) {
		c.load.conflicts.add(true)
	}
	k.cause = done.Cause
	if done.Result == coordinator.ResultRejected { // the cause may be that of another caller
		k.cause = coordinator.Cause{}
	}
	switch {
	case named && reads && len(k.shards) > 1:
		c.complete(k, done)
		return
	case k.cancelled:
		c.complete(k, &coordinator.Completion{Result: coordinator.ResultCancelled, Shard: k.cause.Group, Cause: k.cause})
		return
	}
	c.stats.Resent++
	c.load.end(k)
	k.failed = append(k.failed, done.ID)
	if named && !own {
		c.enqueue(&c.commits, k)
	} else {
		c.separate(k)
	}
}
