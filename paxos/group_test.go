package paxos

import (
	"bytes"
	"fmt"
	"math/rand"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
)

// group is a group of cores with their environment: the disks with their promises, the network, the
// offloads, and the time. Scenarios and the explorer control it. The auditor checks every step.
type group struct {
	n          int
	timing     Timing
	limits     Limits
	seed       int64
	now        Time
	hosts      []*host
	auditor    *auditor
	durability durability

	// carry sends a packet into the network.
	carry func(p packet)
	// lose, if set, says which packets passAll drops.
	lose func(p packet) bool
	// logf, if set, logs events, and logSent every sent frame.
	logf, logSent func(format string, args ...any)
	trace         trace
	// watch, if set, wraps the handling of each message.
	watch func(h *host, f *wire.Frame, step func())
	// leaseOf, if set, returns the lease length of a replica that starts.
	leaseOf func(*host) Duration
	// ballast precedes each snapshot, to make it large. room is that of its pieces.
	ballast []byte
	room    int
	// named: the hosts are nodes with names, and the members can change; see nodes_test.go.
	named bool
	// interrupt, if set, is called after a promise is written. It reports whether it has ended the
	// process of the host.
	interrupt func(h *host, was *Promise) bool
}

// host runs one replica. Only its disk survives a crash.
type host struct {
	id      ReplicaID
	core    *Core // nil while crashed
	disk    Promise
	starts  int64
	role    Role
	offload offloadModel
	// lost: it has lost its state or its disk, and has not recovered since. forgets: its disk has
	// lost acknowledged entries, and nobody has noticed.
	lost, forgets bool
	// journal survives a kill. saved is what the next start finds in it, with savedState.
	journal    journal
	saved      *SavedState
	savedState toy
	awaitsSync bool // whatever the others do
	writes     int  // that were asked of its journal
	toy
	gallery snapshots
	inTerm  acceptedCommands
	// skew and drift change its clock: an offset, and a rate in thousandths.
	skew, drift Duration
	// wrong is how far its wall clock is ahead.
	wrong   Duration
	archive *testArchive // or nil
	entries entries      // the metadata of a named host
}

// packet is a frame for one replica.
type packet struct {
	from, to ReplicaID
	frame    wire.Frame
}

func newGroup(n int, seed int64, timing Timing, limits Limits) *group {
	g := &group{n: n, timing: timing, limits: limits, seed: seed, trace: newTrace()}
	g.auditor = newAuditor(g)
	for id := range n {
		g.hosts = append(g.hosts, &host{id: ReplicaID(id), disk: Promise{Cluster: 1, Group: 1, Replica: ReplicaID(id)}})
	}
	return g
}

// startAll starts all replicas for the first time.
func (g *group) startAll() {
	for _, h := range g.hosts {
		g.start(h)
	}
}

// startFormed starts all replicas, and lets the group form without faults.
func (g *group) startFormed() {
	carry := g.carry
	var queue []packet
	g.carry = func(p packet) { queue = append(queue, p) }
	g.startAll()
	for ; len(queue) > 0; queue = queue[1:] {
		g.deliver(queue[0])
	}
	g.carry = carry
}

// start starts a new incarnation of the replica.
func (g *group) start(h *host) {
	h.starts++
	h.disk = h.disk.NextIncarnation()
	cfg := Config{
		Cluster: 1, Group: 1, Self: h.id, Replicas: g.n, Timing: g.timing, Limits: g.limits,
		Rand: rand.New(rand.NewSource(g.seed<<16 + int64(h.id)<<8 + h.starts)),
	}
	if g.leaseOf != nil {
		cfg.Timing.Lease = g.leaseOf(h)
	}
	if g.durability == journaled {
		cfg.ColdStart = 10 * g.timing.Election
	}
	cfg.Journal, cfg.AwaitSync, cfg.Saved = g.durability != inMemory, g.durability == journalOnDisk || h.awaitsSync, h.saved
	if g.named {
		cfg.Name, cfg.Levels = h.name(), Levels{feature.Oldest, feature.Oldest}
		past, d := h.entries.told()
		cfg.Past, cfg.Metadata = past, &d
	}
	core, err := New(cfg, h.disk, h.clock(g.now))
	if err != nil {
		panic(err)
	}
	h.core, h.role, h.toy, h.gallery = core, Role{}, toy{}, nil
	if h.saved != nil && (core.Delivered() == h.savedState.applied || core.HoldsCopy()) {
		h.toy = h.savedState
	}
	h.offload = offloadModel{willing: h.offload.willing}
	core.SetClaim(h.offload.claim)
	core.SetTake(h.offload.proposals.take)
	core.SetIdentify(identify)
	h.inTerm = acceptedCommands{}
	g.auditor.started(h)
	h.saved, h.savedState = nil, toy{}
	g.carryOut(h)
}

// crash removes everything from a replica but its disk.
func (g *group) crash(h *host) {
	h.lost = h.lost || h.disk.Formation.Stage == Served
	h.core, h.role, h.toy, h.gallery = nil, Role{}, toy{}, nil
	h.journal, h.saved, h.savedState = journal{}, nil, toy{}
	h.offload = offloadModel{willing: h.offload.willing}
}

func (h *host) wall(now Time) int64 { return int64(now.Add(h.wrong)) }

func (h *host) clock(now Time) Time { return now.Add(h.skew + Duration(now)*h.drift/1000) }

// deliver delivers a packet: first to the offload, and then to the core if the offload passes it
// on.
func (g *group) deliver(p packet) {
	h := g.hosts[p.to]
	if h.core == nil {
		return
	}
	g.trace.add("deliver", p.to, &p.frame)
	g.reportLag(h)
	if p.frame.Kind == wire.KindPropose || p.frame.Kind == wire.KindForward {
		g.offer(h, string(p.frame.Body))
		return
	}
	if p.frame.Kind != wire.KindAccept {
		g.stepFrom(h, p)
	} else if !g.fromMember(h, p) || !g.offerToFastPath(h, p.frame) {
		if !h.offload.held {
			g.drain(h) // entries that the offload holds come before those that it passes on
		}
		g.stepFrom(h, p)
	}
	g.carryOut(h)
}

func (g *group) stepFrom(h *host, p packet) {
	m := Message{Frame: p.frame}
	if g.named {
		m.From = g.hosts[p.from].name()
	}
	g.stepMessage(h, m)
}

func (g *group) step(h *host, f wire.Frame, acked bool) {
	g.stepMessage(h, Message{Frame: f, Acked: acked})
}

// stepMessage passes a frame to the core in a buffer that is overwritten afterwards, like the
// buffers of a network.
func (g *group) stepMessage(h *host, m Message) {
	buffer := bytes.Clone(m.Body)
	m.Body = buffer
	step := func() { h.core.Step(h.clock(g.now), m) }
	if g.watch != nil {
		g.watch(h, &m.Frame, step)
	} else {
		step()
	}
	for i := range buffer {
		buffer[i] = 0xEE
	}
	g.auditor.stepped(h)
}

func (g *group) tick(h *host) {
	if h.core == nil {
		return
	}
	g.reportLag(h)
	if !h.offload.held {
		g.drain(h)
	}
	now, sent := h.clock(g.now), len(h.core.out.Send)
	early := now < h.core.NextDeadline()
	h.core.Tick(now)
	g.auditor.demand(!early || len(h.core.out.Send) == sent || h.core.lead.silent, "replica %d could have slept, and missed something", h.id)
	g.remind(h)
	g.auditor.stepped(h)
	g.carryOut(h)
}

func (g *group) propose(h *host, command string) error {
	err := h.core.Propose(h.clock(g.now), []byte(command))
	if err == nil {
		if !isTransaction([]byte(command)) {
			g.auditor.proposed(command)
		}
		in := h.accepted()
		in.commands = append(in.commands, command)
	}
	return err
}

func (g *group) read(h *host, ticket uint64) error {
	before := h.core.State().Reads.ByLease
	err := h.core.Read(h.clock(g.now), ticket, 1)
	if err == nil {
		g.auditor.asked(ticket)
		g.auditor.readBy(h, ticket, h.core.State().Reads.ByLease > before)
	}
	return err
}

// carryOut processes Ready, in the order of its fields.
func (g *group) carryOut(h *host) {
	for {
		h.core.SetWall(h.clock(g.now), h.wall(g.now))
		if g.named {
			h.core.SetLevel(feature.Oldest)
		}
		base, kept := h.core.log.base, h.core.log.kept
		due := h.core.Due() || !h.core.agenda.steady
		r := h.core.Ready()
		g.auditor.demand(due || r.Empty(), "replica %d has duties without an event: %+v", h.id, r)
		if g.named {
			g.auditor.stepped(h) // members change in Ready
		} else {
			g.auditor.trimmed(h, base, kept, r.Chosen)
		}
		if r.Empty() {
			return
		}
		h.archive.add(r.Chosen)
		if r.Fence {
			h.offload.fence()
			g.say("%d fences its offload", h.id)
		}
		if r.Ended && h.core.State().Status == Recovering {
			g.auditor.demand(h.forgets, "replica %d gives up its state, and has forgotten nothing", h.id)
			h.disk, h.forgets = *r.Persist, false
			g.crash(h)
			g.start(h)
			return
		}
		if r.Journal != nil {
			h.journal.write(g.now, r.Journal)
			g.reportLag(h)
		}
		if r.Write {
			h.writes++
		}
		if r.Persist != nil {
			g.auditor.persisted(h, r.Persist)
			g.tellPromise(h, r.Persist)
			was := h.disk
			if h.disk = *r.Persist; g.interrupt != nil && g.interrupt(h, &was) {
				return
			}
		}
		h.offload.proposals.free(r.Freed)
		if g.named && g.carryOutMembers(h, &r) {
			return
		}
		if r.Ended {
			g.crash(h)
			g.start(h)
			return
		}
		for _, e := range r.Send {
			g.send(h, e)
		}
		g.carryOutRest(h, &r)
		g.replyEarly(h)
		if h.offload.awaited && !h.offload.held {
			g.finishFence(h)
		}
	}
}

func (g *group) carryOutRest(h *host, r *Ready) {
	g.auditor.demand(r.Restore == 0 || h.offload.now == nil, "replica %d restores a snapshot while its offload acts", h.id)
	if r.Begin != 0 {
		for _, e := range r.Chosen { // the end of its copy
			h.apply(e.Body)
			g.auditor.chose(h, e)
		}
		r.Chosen = nil
		g.auditor.began(h, r)
		g.say("%d begins generation %d with the state after op %d", h.id, h.core.State().Epoch.Generation(), opName(h.applied))
		h.begin(r)
	}
	if g.named && !h.core.HoldsCopy() && len(r.Chosen) > 0 {
		h.applied = max(h.applied, r.Chosen[0].Op.Generation().Base()) // a learner arms nothing
	}
	if r.Arm != nil {
		h.applied = max(h.applied, r.Arm.View.Epoch().Base())
		if h.offload.now == nil {
			g.say("%d is normal in view %s with %d ops", h.id, viewName(r.Arm.View), opName(r.Arm.Last))
		} else {
			g.say("%d arms its offload anew", h.id)
		}
		g.arm(h)
	}
	if r.Restore != 0 {
		g.auditor.restored(h, r.Restore)
		g.say("%d restores the state after op %d", h.id, opName(r.Restore))
	}
	for _, e := range r.Chosen {
		h.apply(e.Body)
		g.auditor.chose(h, e)
		g.say("%d applies op %d %s", h.id, opName(e.Op), commands(e.Body))
	}
	g.carryOutImages(h, r)
	for _, ticket := range r.Confirmed {
		g.auditor.confirmed(h, ticket)
		g.say("%d confirms read %d", h.id, ticket)
	}
	if r.Role != nil {
		switch {
		case r.Role.Serving:
			g.auditor.serves(h)
			g.auditor.keptEarly(h)
			g.say("%d serves view %s", h.id, viewName(r.Role.View))
		case h.role.Serving:
			g.say("%d serves no more", h.id)
		}
		h.role = *r.Role
	}
}

// carryOutImages stages the received parts of a snapshot, and sends those that others have
// requested.
func (g *group) carryOutImages(h *host, r *Ready) {
	if r.Unstage {
		g.auditor.unstaged(h)
		h.staged, h.stagedOp = nil, 0
	}
	for _, s := range r.Stage {
		h.stage(s)
		if s.Last {
			h.staged = h.staged[len(g.ballast):]
			ok := h.complete()
			g.say("%d holds a snapshot of op %d", h.id, opName(s.Op))
			g.auditor.demand(ok, "replica %d: staged something else than the snapshot of op %d", h.id, s.Op)
			h.core.Staged(h.clock(g.now), s.Op, ok)
			g.auditor.stepped(h)
		}
	}
	for _, want := range r.Snapshots {
		at := want.At
		if n := len(h.gallery); n > 0 && g.ballast != nil {
			at = h.gallery[n-1].op // all requests share a large snapshot, as in a node
		}
		p := h.gallery.find(&h.toy, at, h.core.State().Oldest)
		g.auditor.images++
		stream := append(g.ballast, p.stream...) // the ballast is not copied
		piece := pieceOf(p.op, stream, want)
		piece.Size, piece.Room = len(stream), g.room
		h.core.SendSnapshot(h.clock(g.now), want, piece)
	}
}

func (g *group) send(h *host, e Envelope) {
	g.auditor.sent(h, &e.Frame)
	g.trace.add("send", e.To, &e.Frame)
	if g.logSent != nil {
		g.logSent("%s", describe(h.id, g.receiver(h, &e), &e.Frame))
	}
	e.Frame.Body = bytes.Clone(e.Frame.Body) // the network copies the data
	for _, to := range g.hosts {
		if to.id != h.id && g.addressed(h, &e, to) {
			g.carry(packet{h.id, to.id, e.Frame})
		}
	}
}

func (g *group) say(format string, args ...any) {
	if g.logf != nil {
		g.logf(format, args...)
	}
}

// commands formats the commands of an entry.
func commands(body []byte) string {
	var b Batch
	err := DecodeBatch(body, &b)
	if err != nil {
		return err.Error()
	}
	if r := changeIn(body); r != nil {
		return fmt.Sprintf("members %v", r.Names)
	}
	return fmt.Sprintf("%s", b.Commands)
}

// trace is a hash of all sent and delivered frames. Two runs with the same seed have the same one.
type trace struct {
	hash   *xxhash.Digest
	buffer []byte
}

func newTrace() trace { return trace{hash: xxhash.New()} }

func (t *trace) add(event string, to ReplicaID, f *wire.Frame) {
	b, err := f.Append(append(t.buffer[:0], event...))
	if err != nil {
		panic(err)
	}
	t.buffer = append(b, byte(to))
	_, _ = t.hash.Write(t.buffer)
}

// offloadModel models the offload of a follower: it stores and acknowledges Accepts, and passes
// them to the core later.
type offloadModel struct {
	// willing decides whether it takes the next Accept, or passes it on.
	willing func() bool
	now     *Arm
	last    Op
	slots   []wire.Frame
	// awaited: fenced, and the core waits for Drained. held: the drain is delayed.
	awaited, held bool
	// acknowledged is when it last acknowledged anything, on the clock of its host.
	acknowledged Time
	proposals    offloadedProposals
}

func (f *offloadModel) fence() { f.now, f.awaited, f.proposals.on = nil, true, false }

// claim claims an op for the core.
func (f *offloadModel) claim(op Op, _ []byte) bool {
	switch {
	case f.now == nil:
		return true
	case op != f.last+1:
		return false
	}
	f.last++
	return true
}

// arm arms an offload. If it is armed already, it is fenced and drained first.
func (g *group) arm(h *host) {
	if h.offload.now != nil {
		h.offload.now = nil
		g.stepSlots(h)
	}
	g.auditor.armed(h)
	if a, may := h.core.ArmConfig(); may {
		h.offload.now, h.offload.last = &a, a.Last
		h.offload.proposals.arm(&a, h.offload.willing != nil)
	}
}

// offerToFastPath reports whether the offload has handled an Accept.
func (g *group) offerToFastPath(h *host, f wire.Frame) bool {
	k := &h.offload
	a := k.now
	if a == nil || k.willing == nil || h.journal.lagged != nil || f.View != a.View || f.Sender != a.Leader || f.Incarnation < a.Vector[f.Sender] {
		return false
	}
	if f.Op > k.last+1 || !k.willing() {
		return false
	}
	silent := f.Op == k.last+1 && f.Flags&wire.FlagSilent != 0
	if f.Op == k.last+1 {
		k.last++
		k.slots = append(k.slots, f)
		g.auditor.taken++
		g.say("%d takes op %d in the offload", h.id, opName(f.Op))
	}
	if k.acknowledged = h.clock(g.now); silent {
		return true
	}
	answer := frame(wire.KindAccepted, f.View, f.Op, 0, nil)
	answer.Cluster, answer.Shard, answer.Sender, answer.Incarnation = 1, 1, h.number(), h.disk.Incarnation
	g.send(h, Envelope{To: f.Sender, Frame: answer})
	return true
}

// drain passes the entries of the offload to the core, unless the core waits for Drained, see
// finishFence.
func (g *group) drain(h *host) {
	if !h.offload.awaited {
		g.stepSlots(h)
	}
}

func (g *group) stepSlots(h *host) {
	g.stepProposals(h)
	slots := h.offload.slots
	h.offload.slots = nil
	for _, f := range slots {
		g.step(h, f, true)
	}
}

// finishFence drains the offload after a fence and calls Drained.
func (g *group) finishFence(h *host) {
	h.offload.awaited, h.offload.held = false, false
	g.stepSlots(h)
	h.core.Drained(h.clock(g.now), h.offload.acknowledged)
	g.auditor.stepped(h)
}

// serving returns the replica that serves in the highest view, or nil.
func (g *group) serving() *host {
	var best *host
	for _, h := range g.hosts {
		if h.core != nil && h.core.Role().Serving && (best == nil || h.role.View > best.role.View) {
			best = h
		}
	}
	return best
}

// memoryless counts the replicas that are down or have not recovered their state.
func (g *group) memoryless() (n int) {
	for _, h := range g.hosts {
		if h.core == nil && h.saved == nil || h.lost {
			n++
		}
	}
	return n
}

// inView reports whether all replicas are Normal in the same view and have applied the whole log.
func (g *group) inView() bool {
	return !slices.ContainsFunc(g.hosts, func(h *host) bool {
		if h.core == nil {
			return true
		}
		s, first := h.core.State(), g.hosts[0].core.State()
		return s.Status != Normal || s.Promised != first.Promised || h.applied != s.Last || s.Last != first.Last
	})
}
