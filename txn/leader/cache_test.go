package leader

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/testutil/mutant"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/readcache"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/fastpath"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/twopc"
)

// readingKernel is a kernel that only keeps its table and its times.
type readingKernel struct {
	table *readcache.Table
	times readcache.Times
}

func (k *readingKernel) BeginReads(wire.View, wire.Incarnation) (*readcache.Table, readcache.Generation, error) {
	return k.table, k.table.NewGeneration(), nil
}
func (k *readingKernel) ExtendReads(t readcache.Times) { k.times = t }
func (k *readingKernel) EndReads()                     { k.times = readcache.Times{} }

// giveKernel lets a leader prepare answers for a kernel.
func giveKernel(l *Leader, logins bool) (*readcache.Cache, *readingKernel) {
	const lines = 256
	k := &readingKernel{table: readcache.NewTable(make([]readcache.Line, lines/readcache.LinesPerBucket), make([]readcache.Line, lines), new(readcache.Header))}
	c := readcache.New(readcache.Config{Random: rand.NewChaCha8([32]byte{}), Logins: logins, Standing: func() (wire.View, wire.Incarnation) { return l.view, 1 }})
	c.Use(k)
	l.Cache.Use(c)
	return c, k
}

// cachingShard is a leader with a kernel, and with the key cachedKey.
type cachingShard struct {
	*hotShard
	table  *readcache.Cache
	kernel *readingKernel
}

// cachedKey is a key that the user billing may read.
const cachedKey = "price/k"

func newCachingShard() *cachingShard {
	o := &cachingShard{hotShard: newHotShard(feature.Newest)}
	o.cfg.Early = func() bool { return true }
	o.table, o.kernel = giveKernel(o.Leader, true)
	o.Followed(terms, 1)
	o.write(writes(cachedKey))
	return o
}

func (o *cachingShard) write(work txn.Work) {
	o.expect("a write", o.as(root, wire.KindSubmit, o.submitOf(root, work)), committed)
	o.writeDisks()
}

func (o *cachingShard) plainRead() *txn.ReadRequest {
	m := o.get(cachedKey)
	m.Linearizable, m.Asks, m.Cache = true, true, fastpath.Wanted
	return m
}

// read sends a read of the user billing, and returns the offer in its answer, if there is one.
func (o *cachingShard) read(m *txn.ReadRequest) fastpath.Offer {
	o.ask(billing, wire.KindRead, m)
	o.goOn()
	var r txn.ReadReply
	o.expect("answers", len(o.replies), 1)
	o.expect("its error", txn.ReadReplyBody.Decode(o.replies[0].Body, &r), nil)
	o.replies = nil
	offer, _ := fastpath.ParseOffer(r.Cache)
	return offer
}

func (o *cachingShard) has() bool { return o.table.Has(billing, []byte(cachedKey)) }

// ends expects that an event removes the entry of cachedKey.
func (o *cachingShard) ends(event func()) {
	o.read(o.plainRead())
	o.expect("an entry before", o.has(), true)
	event()
	o.expect("an entry afterwards", o.has(), false)
}

// addsNothing expects that a read leaves no entry.
func (o *cachingShard) addsNothing(change func(*txn.ReadRequest)) {
	m := o.plainRead()
	change(m)
	o.read(m)
	o.expect("an entry", o.has(), false)
}

// promise gives an early reply to a write of cachedKey, and leaves that unapplied.
func (o *cachingShard) promise() {
	p := o.proposal(wire.KindSubmit, enc(o.submitOf(root, writes(cachedKey))))
	o.Propose(o.now, alice, p)
	o.takeReady()
	o.logged()
	o.expect("the reply to a proposal", o.heard(), "Early")
}

// cacheScenarios are the rules of docs/design/read-cache.md.
var cacheScenarios = []struct {
	rule, mutants string
	play          func(*cachingShard)
}{
	{"an offer says whether the last one went to the same client", "every-reader-is-sole", func(o *cachingShard) {
		o.Cache.offeredTo = bob
		o.expect("sole after another client", o.read(o.plainRead()).Sole, false)
		o.expect("sole again", o.read(o.plainRead()).Sole, true)
	}},
	{"an entry is the answer of the process, for one user", "", func(o *cachingShard) {
		o.write(expiring(1<<50, cachedKey))
		o.expect("had at first", o.read(o.plainRead()).Had, false)
		o.expect("had again", o.read(o.plainRead()).Had, true)
		answer, _ := o.table.Answer(billing, []byte(cachedKey))
		v, applied, _ := fastpath.ParseAnswer(answer)
		o.expect("the applied op", applied, o.s.Applied())
		o.expect("the value", v, o.s.Value([]byte(cachedKey)))
		o.expect("an entry for another user", o.table.Has(root, []byte(cachedKey)), false)
		o.write(writes("price/other"))
		o.expect("an entry after a write of another key", o.has(), true)
	}},
	{"a write removes it", "entry-survives-write", func(o *cachingShard) {
		o.ends(func() { o.write(writes(cachedKey)) })
		o.ends(func() { o.write(deletes(cachedKey)) })
	}},
	{"the expiry removes it", "", func(o *cachingShard) {
		o.write(expiring(due, cachedKey))
		o.ends(func() {
			o.expect("a Sweep", o.sweepsAt(due), true)
			o.flushNow()
		})
	}},
	{"an early reply removes it", "entry-survives-early-reply", func(o *cachingShard) { o.ends(o.promise) }},
	{"a lock removes it", "entry-survives-lock", func(o *cachingShard) {
		o.ends(func() { o.as(root, wire.KindPrepare, o.ordinary(writes(cachedKey))) })
	}},
	{"a read that has waited for a round adds nothing behind a promise", "entry-added-while-promised", func(o *cachingShard) {
		m := o.plainRead()
		m.Asks = false
		o.ask(billing, wire.KindRead, m)
		o.promise()
		o.Confirmed(o.tickets[0])
		o.takeReady()
		o.expect("the answer", o.heard(), "ReadReply")
		o.expect("an entry", o.has(), false)
	}},
	{"a value gets no entry before it is durable", "entry-added-while-unsure", func(o *cachingShard) {
		o.commitLast(writes(cachedKey))
		o.addsNothing(func(*txn.ReadRequest) {})
		o.writeDisks()
		o.ends(func() { o.write(writes(cachedKey)) })
	}},
	{"an absent key gets none", "entry-for-absent-key", func(o *cachingShard) {
		o.write(deletes(cachedKey))
		o.addsNothing(func(*txn.ReadRequest) {})
	}},
	{"only a plain read of the present adds one", "entry-from-the-past", func(o *cachingShard) {
		o.addsNothing(func(m *txn.ReadRequest) { m.Cache = 0 })
		o.addsNothing(func(m *txn.ReadRequest) { m.Linearizable = false })
		o.addsNothing(func(m *txn.ReadRequest) { m.Shared = true })
		then := o.s.Clock()
		o.write(writes(cachedKey))
		o.addsNothing(func(m *txn.ReadRequest) { m.Time = then })
	}},
	{"the largest value has one, and a larger one none", "", func(o *cachingShard) {
		value := func(size int) txn.Work {
			return txn.Work{Writes: []txn.Write{{Key: []byte(cachedKey), Value: make([]byte, size)}}}
		}
		o.write(value(fastpath.MaxValue))
		o.ends(func() { o.write(value(fastpath.MaxValue + 1)) })
		o.addsNothing(func(*txn.ReadRequest) {})
	}},
	{"the end of the term ends it", "entries-survive-term", func(o *cachingShard) { o.ends(func() { o.Follow(4) }) }},
	{"a leader that stops serving ends it", "entries-survive-silence", func(o *cachingShard) {
		o.ends(func() {
			o.Followed(Terms{}, 0)
			o.takeReady()
		})
	}},
	{"a restart of a member ends it", "entries-survive-members", func(o *cachingShard) {
		o.ends(func() {
			o.Followed(Terms{View: terms.View, Incarnations: []wire.Incarnation{4, 5, 7}}, 1)
			o.takeReady()
		})
	}},
	{"a change of the shard's users ends it before the change is answered", "entries-survive-shard-users", func(o *cachingShard) {
		o.ends(func() {
			o.apply(0, participant.Encode(wire.KindSetUser, enc(o.setUser(root, writer(billing, 2, "bill/")))))
		})
	}},
	{"a change of the node's users ends it", "entries-survive-node-users", func(o *cachingShard) {
		o.ends(func() {
			o.node.learn(revoked(billing))
			o.takeReady()
		})
	}},
	{"a user who is revoked while its read is answered gets none", "entry-for-revoked-user", func(o *cachingShard) {
		o.node.learn(revoked(billing)) // by another replica, after the read has passed its check
		r := o.newRead(readID{wire.KindRead, callerOf(billing), 1}, keysQuery{})
		r.Keys, r.Linearizable, r.Cache = [][]byte{[]byte(cachedKey)}, true, fastpath.Wanted
		o.Cache.offer(r, &txn.ReadReply{Values: []txn.Value{o.s.Value(r.Keys[0])}})
		o.expect("an entry", o.has(), false)
	}},
	{"a step of the clocks ends it", "entries-survive-shift", func(o *cachingShard) {
		o.ends(func() {
			o.s.Step(o.s.Clock(), 1<<40)
			o.log(participant.Encode(wire.KindAdvance, enc(&twopc.Advance{})))
		})
	}},
	{"the deadlines are those of the permissions and of the lease", "kernel-without-deadline", func(o *cachingShard) {
		o.expect("a lease in the offer", o.read(o.plainRead()).Leased, false)
		o.Followed(Terms{View: terms.View, Incarnations: terms.Incarnations, Lease: 70}, 50)
		o.expect("a lease in the offer", o.read(o.plainRead()).Leased, true)
		o.expect("the deadline", o.kernel.times.Until, wire.Time(50).Add(perm.ConfirmedFor))
		o.expect("the lease", o.kernel.times.Lease, wire.Time(70))
	}},
	{"a sample counts for the hits that the process has not seen", "samples-count-once", func(o *cachingShard) {
		o.read(o.plainRead())
		before := o.Traffic().FastReads
		for range 8 {
			m := o.plainRead()
			m.Nonce, m.Cache = 0, fastpath.Tried
			o.read(m)
		}
		o.expect("reads", o.Traffic().FastReads-before, 8*readcache.SampleOf)
		o.expect("the busiest key", o.Usage().Keys[0].Key, cachedKey)
	}},
}

func playCache(play func(*cachingShard)) string {
	return mutant.Complaint(func() { play(newCachingShard()) })
}

func TestRulesOfTheReadCache(t *testing.T) {
	for _, s := range cacheScenarios {
		if what := playCache(s.play); what != "" {
			t.Errorf("%s: %s", s.rule, strings.TrimSpace(what))
		}
	}
}

var cacheMoveScenarios = []moveScenario{
	{"the kernel has the answer for a key that moves", "entries-survive-move", func(w *moving) {
		w.a.write("a=1")
		table, _ := giveKernel(w.a.Leader, false)
		w.a.Followed(Terms{View: 1, Incarnations: terms.Incarnations}, w.now)
		key := []byte("{m}a")
		w.a.request(wire.KindRead, &txn.ReadRequest{Keys: [][]byte{key}, Linearizable: true, Asks: true, Cache: fastpath.Wanted})
		must(table.Has(0, key), "there is no entry")
		w.releaseTo(w.b)
		must(!table.Has(0, key), "the entry outlives the release of its slot")
	}},
}
