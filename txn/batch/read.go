package batch

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator"
	"github.com/anodekv/anode/txn/coordinator/times"
	"github.com/anodekv/anode/txn/fastpath"
)

// Shared reads. Each key is read within the call that asks for it, by a request of the same kind:
// a read joins only a batch that has not left, and a linearizable one only a linearizable batch.
//
// No key delays the others. The leader skips a key that is locked or contended, and its read is
// sent again alone.

const (
	// maxSharedKeys bounds the keys of a read that is shared. A larger one fills requests alone.
	maxSharedKeys = 16
	// valueOverhead is about what an answer adds to each value, and answerOverhead to all of them.
	valueOverhead  = 24
	answerOverhead = wire.HeaderSize + 72
	// maxAnswerBytes leaves room for values that are larger than expected.
	maxAnswerBytes = txn.MaxSharedBytes * 7 / 8
)

// reader is the state of shared reads.
type reader struct {
	open []*batch // of this iteration
	sent []*batch // unanswered, in the order in which they are overdue
	keys [][]byte // memory for a request
	// valueBytes is the recent size of a value.
	valueBytes int
}

func (r *reader) measure(values []txn.Value) {
	for i := range values[:min(len(values), maxSharedKeys)] {
		r.valueBytes += (len(values[i].Value) - r.valueBytes) / 8
	}
}

// Read is [coordinator.Coordinator.Read]. The keys must not change until the read is complete.
func (c *Coordinator) Read(now wire.Time, token uint64, r txn.KeyRead) {
	if !r.MayShare() {
		c.Coordinator.Read(now, token, r)
		return
	}
	k := c.newCall(now, token)
	k.read = r
	if r.Age > 0 { // it has lost a conflict, and waits for its reservation at the leader
		c.sendAlone(now, k)
		return
	}
	c.addRead(now, k)
}

func (c *Coordinator) addRead(now wire.Time, k *call) {
	large := len(k.read.Keys) > maxSharedKeys || 2*(c.reader.valueBytes+valueOverhead) > maxAnswerBytes
	if len(k.read.Keys) == 0 || large || c.load.contended() || !c.owned(k.read.Keys) {
		c.load.fade()
		c.load.begin(k)
		c.sendAlone(now, k)
		return
	}
	c.enqueue(&c.reads, k)
}

// answerRoom returns the bytes of values that an answer to a batch should have at most.
func (c *Coordinator) answerRoom() int {
	if c.usesGSOBatches() {
		return maxAnswerBytes
	}
	return min(c.datagramBytes(), txn.MaxSharedBytes/2) - answerOverhead
}

// sendReads sends the reads in the queue. All their requests leave together. So what the
// coordinator knows about the shards now, it has known before the first request of each read.
func (c *Coordinator) sendReads(now wire.Time) {
	r, calls := &c.reader, c.reads
	// A busy client shares even a single read, to learn whether its keys are contended.
	single := len(calls) == 1 && !c.busy()
	for _, k := range calls {
		if c.outdated(k) {
			continue
		}
		if c.load.begin(k); single {
			c.separate(k)
			continue
		}
		k.result.Values = slices.Grow(k.result.Values, len(k.read.Keys))[:len(k.read.Keys)]
		k.result.Consistent, k.result.Window = k.read.Linearizable, fastpath.Window{}
		how := txn.ReadOptions{Shared: true, Linearizable: k.read.Linearizable, ConfirmLater: k.read.ConfirmLater}
		for i, key := range k.read.Keys {
			shard, _ := k.layout.Of(key)
			c.readBatch(shard, &how, max(len(key), r.valueBytes+valueOverhead)).join(k, i)
		}
	}
	for _, b := range r.open {
		for _, m := range b.members {
			r.keys = append(r.keys, m.call.read.Keys[m.key])
			m.call.shared = m.call.shared || b.members[0].call != b.members[len(b.members)-1].call
		}
		c.register(now, b)
		c.Coordinator.Read(now, b.token, txn.KeyRead{Keys: r.keys, ReadOptions: b.how})
		clear(r.keys)
		r.keys = r.keys[:0]
	}
	r.sent, r.open = append(r.sent, r.open...), r.open[:0]
	clear(calls)
	c.reads = calls[:0]
}

// readBatch returns a batch of this iteration with room for one more key, and takes the room.
func (c *Coordinator) readBatch(shard wire.ShardID, how *txn.ReadOptions, bytes int) *batch {
	r := &c.reader
	i := slices.IndexFunc(r.open, func(b *batch) bool {
		return b.shards[0] == shard && b.how == *how && len(b.members) < txn.MaxSharedKeys &&
			b.bytes[0]+bytes <= c.answerRoom()
	})
	if i < 0 {
		b := c.pool.getBatch()
		b.shards, b.bytes, b.how = append(b.shards, shard), append(b.bytes, 0), *how
		i, r.open = len(r.open), append(r.open, b)
	}
	r.open[i].bytes[0] += bytes
	return r.open[i]
}

// endReads gives the members of a batch their values.
func (c *Coordinator) endReads(b *batch, done *coordinator.Completion) {
	r := &c.reader
	r.sent = slices.DeleteFunc(r.sent, func(other *batch) bool { return other == b })
	if done.Result != coordinator.ResultValues {
		c.separateReads(b)
		return
	}
	for i := range b.members {
		if k := b.members[i].call; k != nil && done.Skipped&(1<<i) != 0 {
			c.stats.Skipped++
			c.load.skips.add(true)
			c.separateRead(k)
		}
	}
	for i := 0; i < len(b.members); {
		k, n := b.members[i].call, 1
		for i+n < len(b.members) && b.members[i+n].call == k { // the keys of a call are neighbours
			n++
		}
		if k != nil {
			c.takeValues(k, b, i, n, done)
		}
		i += n
	}
}

// takeValues gives a read the values of the n members of a batch that begin at first.
func (c *Coordinator) takeValues(k *call, b *batch, first, n int, done *coordinator.Completion) {
	k.result.Doubt = k.result.Doubt.And(done.Doubt)
	for i := first; i < first+n; i++ {
		v := &done.Values[i]
		k.result.Values[b.members[i].key] = *v
		k.result.Window = k.result.Window.And(c.WindowOf(done, b.shards[0], i))
		// Each answer shows another moment, also two of one shard. Then a value counts only if it
		// was current when the read began.
		if unchanged := done.Consistent || v.Found && v.At.Op <= done.Known; n < len(k.read.Keys) && !unchanged {
			k.result.Consistent = false
		}
	}
	if k.batches = slices.DeleteFunc(k.batches, func(other *batch) bool { return other == b }); len(k.batches) > 0 {
		return
	}
	if k.shared {
		c.stats.Reads++
	}
	c.load.skips.add(false)
	c.reader.measure(k.result.Values)
	c.complete(k, &coordinator.Completion{Result: coordinator.ResultValues, ReadResult: k.result, Cause: done.Cause})
}

// separateRead lets a read begin again, alone. It will probably wait, so it no longer counts.
func (c *Coordinator) separateRead(k *call) {
	k.leaveBatches()
	c.load.end(k)
	c.separate(k)
}

// separateReads separates all members of a batch.
func (c *Coordinator) separateReads(b *batch) {
	for i := range b.members {
		if k := b.members[i].call; k != nil {
			k.sent = c.now // or a far shard would never be given enough time
			c.separateRead(k)
		}
	}
}

func (c *Coordinator) overdueAt(b *batch) wire.Time {
	return b.checked.Add(c.load.roundTrip.Smoothed() + c.load.roundTrip.Timeout(times.BatchOverdue))
}

// separateOverdue gives up the late batches whose callers have left. Others are late because their
// shard is far or busy, and more requests would not help.
func (c *Coordinator) separateOverdue(now wire.Time) {
	r := &c.reader
	for len(r.sent) > 0 && c.overdueAt(r.sent[0]) <= now {
		b := r.sent[0]
		r.sent = slices.Delete(r.sent, 0, 1)
		if c.IsComplete(b.token) {
			continue // the next Ready has its answer
		}
		if b.left > 0 {
			b.checked, r.sent = now, append(r.sent, b)
			continue
		}
		c.separateReads(b)
		c.Coordinator.Cancel(now, b.token)
	}
}
