package leader

import (
	"bytes"
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/move"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/route"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/topology"
	"github.com/anodekv/anode/txn/twopc"
)

// moving is a cluster of three shards, a, b and c, which share their metadata. The keys of a test
// have the hash tag {m}, which moves, or {s}, which stays. Both begin at a.
type moving struct {
	metadata metadata.Metadata
	a, b, c  *movingShard
	now      wire.Time
	seq      uint64
	// sent has all messages between shards. Those that blocked returns true for are lost.
	sent    []shardMessage
	blocked func(shardMessage) bool
}

type shardMessage struct {
	from, to wire.ShardID
	kind     wire.Kind
	body     []byte
}

// movingShard is one shard with its leader. Its log takes each proposal at once.
type movingShard struct {
	// lastSaved, if set, is the metadata on the disk of a node that cannot save any more.
	lastSaved *metadata.Metadata
	*Leader
	w       *moving
	s       *participant.State
	session wire.Op
	replies []Reply
	// ahead is the error of its wall clocks. stalled: its disks take nothing more.
	ahead   txn.Timestamp
	stalled bool
}

var movedSlot = slots.OfPrefix([]byte("{m}"))

// wrongMove ends a scenario.
type wrongMove string

func must(ok bool, format string, args ...any) {
	if !ok {
		panic(wrongMove(fmt.Sprintf(format, args...)))
	}
}

// playMove returns what has gone wrong in a scenario, or "".
func playMove(play func(*moving)) (wrong string) {
	defer func() {
		r := recover()
		if text, ok := r.(wrongMove); ok || r == nil {
			wrong = string(text)
			return
		}
		panic(r)
	}()
	w := &moving{now: wire.Time(1000 * wire.Second)}
	w.metadata = metadata.New(&topology.Topology{Cluster: 1, Map: topology.NewMap(1), Groups: []topology.Shard{{Members: []string{"n"}}}})
	w.a, w.b, w.c = w.newShard(0), w.newShard(1), w.newShard(2)
	for _, s := range w.shards() {
		s.log(wire.KindLevel, &twopc.Level{To: feature.Oldest})
		s.open()
	}
	play(w)
	for _, s := range w.shards() {
		s.save()
	}
	return ""
}

func (w *moving) shards() []*movingShard { return []*movingShard{w.a, w.b, w.c} }

func (w *moving) newShard(g wire.ShardID) *movingShard {
	w.metadata.AddAddition(metadata.Addition{ID: g, Members: []string{"n"}})
	w.metadata.AddShard(metadata.Shard{ID: g, Served: true, Members: []string{"n"}})
	s := &movingShard{w: w}
	s.start(participant.New(participant.Config{Shard: g, Map: topology.NewMap(1), HistoryBytes: 16 << 10}))
	return s
}

// start begins a term with a state.
func (s *movingShard) start(state *participant.State) {
	d := &s.w.metadata
	s.s, s.Leader = state, New(&state.Reader, Config{
		HeardOfPlan: func() bool { return d.SlotsPlanned },
		Metadata:    func() *metadata.Metadata { return cmp.Or(s.lastSaved, d) }, Publish: func(update func(*metadata.Metadata) bool) { update(d) },
		Replicas:   func(g wire.ShardID) int { return len(d.Shard(g).Members) },
		BatchBytes: 512, Retention: 2 * wire.Second, SessionTimeout: 60 * wire.Second,
	})
	s.SetDiskOp(state.Applied())
	s.Lead(s.w.now, 1)
}

// save returns a copy of the state, by way of a snapshot.
func (s *movingShard) save() *participant.State {
	to, snapshot := participant.New(participant.Config{Shard: s.s.Shard(), Map: topology.NewMap(1)}), s.s.Snapshot()
	defer snapshot.Release()
	staging := to.Stage()
	data, _, _, _ := snapshot.Piece(nil, 1<<30)
	must(staging.Add(data) == nil && staging.Complete() == nil, "a snapshot of %v does not load", s.s.Shard())
	to.Restore(staging)
	return to
}

// lose makes the shard go on from an old copy, as after an accepted loss.
func (s *movingShard) lose(copied *participant.State) {
	copied.RestoreCopy((s.s.Generation()+1).Base()+1, nil)
	s.start(copied)
}

func (s *movingShard) own() *move.Ownership { return s.s.Ownership() }

func (s *movingShard) owns() bool { return s.own().Slots.Overlaps(movedSlot) }

func (s *movingShard) apply(commands ...[]byte) participant.Result {
	results := s.s.Apply(s.s.Applied()+1, txn.Timestamp(s.w.now)+s.ahead, commands, s.Decoded(commands))
	s.Applied(results)
	return results[0]
}

// log applies a command that no leader has checked.
func (s *movingShard) log(kind wire.Kind, m any) participant.Result {
	return s.apply(participant.Encode(kind, enc(m)))
}

// turn does the duties of the leader, and reports whether there were any.
func (s *movingShard) turn() bool {
	if s.SetTime(s.w.now, txn.Timestamp(s.w.now)+s.ahead); !s.stalled {
		s.SetDiskOp(s.s.Applied())
	}
	r := s.Ready()
	for _, m := range r.Ask {
		s.w.send(shardMessage{s.s.Shard(), m.To.Shard, m.Kind, m.Body})
	}
	for _, a := range r.Replies {
		if a.Body = bytes.Clone(a.Body); a.To == alice {
			s.replies = append(s.replies, a)
		} else {
			s.w.send(shardMessage{s.s.Shard(), wire.ShardID(a.To.Port()), a.Kind, a.Body})
		}
	}
	for _, command := range r.Propose {
		s.apply(bytes.Clone(command))
	}
	s.Confirmed(r.Confirm.Number)
	return len(r.Ask)+len(r.Replies)+len(r.Propose)+r.Confirm.Reads > 0
}

func (w *moving) send(m shardMessage) {
	if w.sent = append(w.sent, m); w.blocked == nil || !w.blocked(m) {
		w.deliver(m)
	}
}

func (w *moving) deliver(m shardMessage) {
	to, from, sender := w.shards()[m.to], netip.AddrPortFrom(bob.Addr(), uint16(m.from)), route.Target{Shard: m.from}
	switch m.kind {
	case wire.KindInquiry:
		to.Inquiry(w.now, from, m.body)
	case wire.KindInquiryReply:
		to.InquiryReply(w.now, sender, m.body)
	default:
		to.AboutSlots(w.now, from, sender, m.kind, m.body)
	}
}

// replay delivers late copies of all messages of a kind so far.
func (w *moving) replay(kind wire.Kind) {
	for _, m := range slices.Clone(w.sent) {
		if m.kind == kind {
			w.deliver(m)
			w.shards()[m.to].settle()
		}
	}
}

// load returns the batch in a message, or a zero one.
func (m shardMessage) load() (l move.Load) {
	if m.kind == wire.KindLoad {
		_ = move.LoadBody.Decode(m.body, &l)
	}
	return l
}

func lastLoad(m shardMessage) bool { return m.load().Last }

func (s *movingShard) settle() {
	for turns := 0; s.turn(); turns++ {
		must(turns < 1000, "%v never rests", s.s.Shard())
	}
}

// pass lets time pass, in which each shard has an iteration every 2 ms.
func (w *moving) pass(d wire.Duration) {
	for end := w.now.Add(d); w.now < end; {
		w.now = w.now.Add(2 * wire.Millisecond)
		for _, s := range w.shards() {
			s.Tick(w.now)
			s.turn()
		}
	}
}

func (w *moving) until(what string, done func() bool) {
	for end := w.now.Add(100 * wire.Second); !done(); w.pass(1) {
		must(w.now < end, "it does not happen: %s; a: %+v", what, w.a.Slots())
	}
}

// plan gives the slot of {m} to a shard.
func (w *moving) plan(to *movingShard) {
	p := metadata.Plan{Counter: w.metadata.Plan.Counter + 1, Slots: make([]slots.Set, 3)}
	p.Slots[to.s.Shard()] = movedSlot
	w.metadata.AddPlan(p)
}

func (w *moving) cancelPlan() {
	w.metadata.AddPlan(metadata.Plan{Counter: w.metadata.Plan.Counter + 1})
}

func (w *moving) moveTo(to *movingShard) {
	w.blocked = nil
	w.plan(to)
	w.until("the move ends", func() bool { return to.owns() && w.a.own().Out.Number|w.b.own().Out.Number|w.c.own().Out.Number == 0 })
}

// copyTo begins a move from a, and stops it when the target has so many batches.
func (w *moving) copyTo(to *movingShard, batches uint64) {
	w.blocked = func(m shardMessage) bool { return m.load().Number >= batches }
	w.plan(to)
	before := len(w.sent)
	answered := func(m shardMessage) bool {
		r := bodyOf[move.LoadReply](Reply{Kind: m.kind, Body: m.body}, wire.KindLoadReply)
		return r.Attempt == to.own().In.Attempt && r.Number == batches-1 && r.Verdict != move.Busy
	}
	w.until("batches arrive", func() bool { return to.own().In.Batches == batches && slices.ContainsFunc(w.sent[before:], answered) })
}

// releaseTo begins a move from a, and loses its last batch.
func (w *moving) releaseTo(to *movingShard) {
	w.blocked = lastLoad
	w.plan(to)
	w.until("the last batch leaves", func() bool { return slices.ContainsFunc(w.sent, lastLoad) })
}

// request sends a client's request, and returns the answer if there is one at once.
func (s *movingShard) request(kind wire.Kind, m any) Reply {
	s.replies = nil
	s.Request(s.w.now, alice, kind, enc(m))
	s.settle()
	return s.lastReply()
}

func (s *movingShard) lastReply() Reply {
	if len(s.replies) == 0 {
		return Reply{}
	}
	return s.replies[len(s.replies)-1]
}

// reasonOf and statusOf return 0 for a reply of another kind.
func reasonOf(r Reply) txn.Reason { return bodyOf[txn.Refusal](r, wire.KindRefusal).Reason }
func statusOf(r Reply) txn.Status { return bodyOf[txn.TxnReply](r, wire.KindTxnReply).Status }

func bodyOf[T any](r Reply, kind wire.Kind) (m T) {
	must(r.Kind != kind || wire.DecodeValue(r.Body, &m) == nil, "a %v cannot be read", kind)
	return m
}

func (s *movingShard) open() {
	s.w.seq++
	s.session = s.log(wire.KindOpenSession, &txn.OpenSession{Client: me, First: s.w.seq}).Session
}

// submit and prepare return transactions that name the present version. c takes part in the latter.
func (s *movingShard) submit(work txn.Work) *txn.Submit {
	s.w.seq++
	return &txn.Submit{ID: tid(s.w.seq), Session: s.session, Work: work, Ownership: s.own().Version}
}

func (s *movingShard) prepare(work txn.Work) *twopc.Prepare {
	s.w.seq++
	members := []twopc.Member{{Shard: s.s.Shard(), Session: s.session}, {Shard: 2, Session: s.w.c.session}}
	return &twopc.Prepare{ID: tid(s.w.seq), Members: members, Work: work, Secrets: hashes, Ownership: s.own().Version}
}

// write commits "key=value", or deletes "key", in {m}. It returns the commit time.
func (s *movingShard) write(pairs ...string) txn.Timestamp {
	var work txn.Work
	for _, p := range pairs {
		key, value, set := strings.Cut(p, "=")
		work.Writes = append(work.Writes, txn.Write{Key: []byte("{m}" + key), Value: []byte(value), Delete: !set})
	}
	r := s.log(wire.KindSubmit, s.submit(work))
	must(r.Status == txn.StatusCommitted, "%v at %v: %v", pairs, s.s.Shard(), r.Status)
	return r.Time
}

// scanAt returns the pairs in {m} that a client sees, or the reason of the refusal.
func (s *movingShard) scanAt(version wire.Op, time txn.Timestamp) string {
	r := s.request(wire.KindScan, &txn.ScanRequest{Start: []byte("{m}"), End: []byte("{n}"), Time: time, Ownership: version})
	if r.Kind != wire.KindScanReply {
		return reasonOf(r).String()
	}
	var pairs []string
	for _, p := range bodyOf[txn.ScanReply](r, wire.KindScanReply).Pairs {
		pairs = append(pairs, fmt.Sprintf("%s=%s", p.Key[3:], p.Value))
	}
	return strings.Join(pairs, " ")
}

func (s *movingShard) shows(want string) { s.showsAt(s.own().Version, 0, want) }

func (s *movingShard) showsAt(version wire.Op, time txn.Timestamp, want string) {
	got := s.scanAt(version, time)
	must(got == want, "%v shows %q at version %d and time %d, want %q", s.s.Shard(), got, version, time, want)
}

// onlyOwner waits until all shards serve, and expects that one of them owns the slot of {m}.
func (w *moving) onlyOwner(want *movingShard) {
	w.pass(3 * wire.Second)
	for _, s := range w.shards() {
		must(s.owns() == (s == want) && !s.Slots().Reclaiming, "%v: %+v, and the owner should be %v", s.s.Shard(), s.Slots(), want.s.Shard())
	}
	must(w.metadata.SlotLayout().Complete(), "the directory has %+v", w.metadata.Slots)
}
