package paxos

import (
	"errors"
	"fmt"

	"github.com/anodekv/anode/internal/wire"
)

// auditor checks the invariants of the protocol after every step, with knowledge of all replicas.
// It keeps the first violation.
type auditor struct {
	g   *group
	err error

	// ledger has every op that any replica has reported as chosen.
	ledger []choice
	// logs has the entry at each op in the logs of replicas that were Normal in a view.
	logs map[place]string
	// claims has, for each replica and view, the highest op that the replica or its offload has
	// acknowledged.
	claims []map[View]Op
	// bound has, for each replica and epoch, the highest incarnation in which it has promised or
	// acknowledged anything.
	bound  []map[Epoch]Incarnation
	seen   []sighting
	before []Status // the status of each replica when the base of its log last changed
	// reads has the chosen op at the time when a read was requested.
	reads map[uint64]Op
	// offered has the proposed commands, and whether they were chosen.
	offered map[string]bool
	leases  leaseAudit
	early   earlyCalls
	changes changeAudit

	// former has the states after the ops of epochs that have ended. copied is the highest op that
	// a replica with its state had applied when a loss was accepted. begun counts the epochs that
	// began with a copy.
	former map[wire.Generation][]uint64
	copied Op
	begun  int

	// epoch is the latest one in which a replica has become Normal, decided the latest one that an
	// operator has begun.
	epoch, decided Epoch

	formations, wipes, disasters int
	// kills counts processes that ended, and massacres how often all ended at once.
	kills, massacres int
	// outages counts how often all hosts lost power, and lags how often a disk fell behind by more
	// than the loss window.
	outages, lags int
	// digests has the state after each op of the ledger, beginning with the initial state.
	digests []uint64

	viewChanges, recoveries, confirmations, taken, noted int
	merged                                               int // proposals that new leaders have appended
	// again counts disks that formed in a later epoch, back those that returned from there.
	again, back int
	// images counts bursts of snapshots. restores counts installed snapshots by the status of the
	// replica, and abandoned those that were dropped.
	images, abandoned int
	restores          map[Status]int
}

// choice is a chosen entry. by is the view of the first replica that reported it.
type choice struct {
	body string
	by   View
}

type place struct {
	view View
	op   Op
}

// sighting is the last known state of a replica.
type sighting struct {
	incarnation  Incarnation
	status       Status
	lastNormal   View
	base         Op
	last, chosen Op
	merged       uint64
}

func newAuditor(g *group) *auditor {
	a := &auditor{
		g: g, logs: map[place]string{}, reads: map[uint64]Op{}, offered: map[string]bool{},
		digests: []uint64{0}, former: map[wire.Generation][]uint64{}, restores: map[Status]int{},
		leases: leaseAudit{byLease: map[uint64]bool{}}, early: earlyCalls{calls: map[string]*earlyCall{}, chosen: map[string]Op{}},
	}
	for range g.n {
		a.claims = append(a.claims, map[View]Op{})
		a.bound = append(a.bound, map[Epoch]Incarnation{})
	}
	a.changes = newChangeAudit()
	a.seen, a.before = make([]sighting, g.n), make([]Status, g.n)
	return a
}

func (a *auditor) demand(ok bool, format string, args ...any) {
	if !ok {
		a.err = errors.Join(a.err, fmt.Errorf(format, args...))
	}
}

func (a *auditor) started(h *host) {
	// The log of an earlier generation is void.
	if s := h.saved; s != nil && s.Complete && s.View.Epoch() == h.disk.Formation.Epoch {
		for view, op := range a.claims[h.id] {
			a.demand(view <= s.View && (view < s.View || op <= s.last()) || view.Epoch() != s.View.Epoch(),
				"replica %d: continues in view %d with %d ops, and has acknowledged op %d of view %d", h.id, s.View, s.last(), op, view)
		}
	}
	s := h.core.State()
	a.seen[h.id] = sighting{incarnation: s.Incarnation, status: s.Status}
	a.stepped(h)
}

// stepped checks a replica after it has done something.
func (a *auditor) stepped(h *host) {
	s, was := h.core.State(), a.seen[h.id]
	a.seen[h.id] = sighting{s.Incarnation, s.Status, s.LastNormal, s.Base, s.Last, s.Chosen, s.Merged}
	a.merged += int(s.Merged - was.merged)
	if a.g.named && a.steppedInChange(h, s, &was) {
		return
	}
	if s.Base != was.base {
		a.before[h.id] = was.status
	}
	op, some := h.core.log.inPages()
	a.demand(!some, "replica %d: op %d lies in memory that is used again", h.id, op)
	a.demand(s.Chosen >= was.chosen, "replica %d: chosen shrinks from %d to %d", h.id, was.chosen, s.Chosen)
	a.demand(was.status == Recovering || was.status == Forming || s.Status != Recovering || h.forgets, "replica %d: recovers again", h.id)
	if s.Status == Recovering || s.Status == Forming {
		return
	}
	if a.checkEpoch(h, s); was.status == Forming {
		a.formations++
	}
	from := was.last
	if s.LastNormal != was.lastNormal || was.status == Recovering || was.status == Forming {
		a.entered(h, s)
		from = 0
	} else {
		a.demand(s.Last >= was.last, "replica %d: its log of view %d shrinks from %d to %d", h.id, s.LastNormal, was.last, s.Last)
	}
	if was.status == Recovering {
		a.recoveries++
	}
	a.compare(h, s.LastNormal, max(from, s.Base), s.Last)
}

// trimmed checks what a Ready has dropped from a log that began after base and kept so many bytes.
// Only applied entries go, and only those beyond the limits: entries that wait do not count.
func (a *auditor) trimmed(h *host, base Op, kept int, applied []Entry) {
	log, limits := &h.core.log, &h.core.cfg.Limits
	if log.base == base {
		return
	}
	for _, e := range applied {
		kept += len(e.Body) + entryOverhead
	}
	a.demand(log.base <= log.delivered, "replica %d: drops op %d, and has applied op %d", h.id, log.base, log.delivered)
	a.demand(kept > limits.KeepBytes || log.base+Op(limits.KeepEntries) <= log.delivered,
		"replica %d: drops op %d with op %d applied, and is to keep %d entries", h.id, log.base, log.delivered, limits.KeepEntries)
}

// checkEpoch checks the epoch of a replica that takes part in its group. A later epoch begins
// empty, and nobody continues the earlier one.
func (a *auditor) checkEpoch(h *host, s State) {
	h.lost = false
	if s.Epoch.Generation() > a.epoch.Generation() {
		a.demand(len(a.ledger) == 0 || a.epoch < a.decided, "replica %d: begins epoch %#x with %d ops chosen", h.id, s.Epoch, len(a.ledger))
		a.former[a.epoch.Generation()] = a.digests
		a.epoch, a.ledger, a.digests = s.Epoch, nil, []uint64{0}
		clear(a.reads)
		clear(a.early.calls)
		clear(a.early.chosen)
		a.early.order = nil
	}
	a.demand(s.Epoch == a.epoch || a.g.named, "replica %d: goes on in epoch %#x, and epoch %#x has begun", h.id, s.Epoch, a.epoch)
}

// began checks the copy with which an epoch begins: it is the state after an op of the previous
// epoch, and contains everything that the best copy had.
func (a *auditor) began(h *host, r *Ready) {
	a.begun++
	a.demand(len(r.Chosen) == 0 && r.Restore == 0 && r.Begin == a.base()+1 && len(a.ledger) == 0, "replica %d: begins with op %d", h.id, r.Begin)
	switch states := a.former[h.applied.Generation()]; {
	case a.g.named: // see checkKept
	case int(opName(h.applied)) >= len(states):
		a.demand(false, "replica %d: begins with the state after op %d, and %d were chosen", h.id, opName(h.applied), len(states)-1)
		return
	default:
		a.demand(h.digest == states[opName(h.applied)], "replica %d: the state after op %d is another than it was", h.id, opName(h.applied))
		a.demand(h.applied >= a.copied, "replica %d: begins with the state after op %d, and a copy reached op %d", h.id, opName(h.applied), opName(a.copied))
	}
	began := toy{digest: h.digest}
	began.begin(r)
	a.changes.before[began.digest] = h.digest
	a.ledger = []choice{{by: h.core.State().LastNormal}}
	a.digests = []uint64{0, began.digest}
	for _, command := range r.Merged {
		a.choseTransaction(r.Begin, string(command))
	}
}

// base and top are the ops at the ends of the ledger.
func (a *auditor) base() Op { return a.epoch.Base() }
func (a *auditor) top() Op  { return a.base() + Op(len(a.ledger)) }

// compare compares a log with those of the other replicas in the same view: one must be a prefix of
// the other.
//
// A replica that has entered its configuration with chosen entries from a later view has them under
// the first view. The ledger checks those. If they differ from the first leader's, a majority has
// them in a later view, so neither log can be the best one of an election.
func (a *auditor) compare(h *host, v View, from, to Op) {
	if c := h.core; c.conf.entered.View == v && c.promised > v {
		from = max(from, min(c.conf.entered.Op, c.log.chosen))
	}
	for op := from + 1; op <= to; op++ {
		at, body := place{v, op}, string(h.core.Body(op))
		other, ok := a.logs[at]
		if ok && other != body {
			a.demand(false, "op %d of view %d is %s here and %s at replica %d", op, v,
				commands([]byte(other)), commands([]byte(body)), h.id)
		}
		a.logs[at] = body
	}
}

// entered checks a replica that has become Normal in a view. Its log must begin with all ops that
// were chosen in earlier views.
func (a *auditor) entered(h *host, s State) {
	if !h.core.members.leads(s.LastNormal) {
		return
	}
	a.viewChanges++
	a.leases.opened = max(a.leases.opened, s.LastNormal)
	for i, c := range a.ledger {
		held := string(h.core.Body(a.base() + Op(i+1)))
		a.demand(c.by >= s.LastNormal || held == c.body || a.base()+Op(i) < s.Base, "replica %d leads view %d without the chosen op %d", h.id, s.LastNormal, i+1)
	}
}

func (a *auditor) persisted(h *host, p *Promise) {
	was, is := &h.disk.Formation, &p.Formation
	switch {
	case a.g.named && a.persistedInChange(h, p):
	case was.Stage != Served:
		if is.Epoch > was.Epoch {
			a.again++
		} else if is.Epoch < was.Epoch {
			a.back++
		}
		a.demand(p.Incarnation >= h.disk.Incarnation, "replica %d: writes incarnation %d over %d", h.id, p.Incarnation, h.disk.Incarnation)
		a.demand(is.Stage != Served || is.bootstrapNode(p.Replica, was.DiskID) || p.Incarnation > a.bound[h.id][is.Epoch],
			"replica %d: returns under incarnation %d, and %d may count yet", h.id, p.Incarnation, a.bound[h.id][is.Epoch])
	case is.Epoch == was.Epoch:
		a.demand(p.View > h.disk.View || p.View == h.disk.View && a.g.durability != inMemory, "replica %d: promises view %d after view %d", h.id, p.View, h.disk.View)
		a.demand(p.Incarnation == h.disk.Incarnation, "replica %d: writes incarnation %d over %d", h.id, p.Incarnation, h.disk.Incarnation)
		a.demand(is.Stage == Served && is.DiskID == was.DiskID && is.sameGroup(was), "replica %d: writes %+v over %+v", h.id, *is, *was)
	default:
		a.demand(is.LossEpoch == is.Epoch && is.LossEpoch <= a.decided, "replica %d: gives up %+v for %+v, and nobody decided so", h.id, *was, *is)
	}
}

func (a *auditor) armed(h *host) {
	k := &h.offload
	a.demand(!a.g.named || a.g.durability == inMemory || h.journal.view() == h.core.lastNormal, "replica %d: armed before its journal has the view", h.id)
	a.demand(!k.awaited && len(k.slots) == 0, "replica %d: armed between fence and drained", h.id)
}

// claimKinds has the kinds that acknowledge every op up to Header.Op.
var claimKinds = map[wire.Kind]bool{wire.KindAccepted: true, wire.KindEcho: true, wire.KindGap: true}

// needsPromise has the kinds that must not be sent before Header.View is on disk.
var needsPromise = map[wire.Kind]bool{
	wire.KindSuspect: true, wire.KindViewChange: true, wire.KindNewView: true, wire.KindAccept: true,
	wire.KindAccepted: true, wire.KindEcho: true, wire.KindGap: true, wire.KindHeartbeat: true, wire.KindRecoverReply: true,
	wire.KindReadIndexProbe: true, wire.KindReadIndexReply: true,
}

// sent checks a frame when it is sent.
func (a *auditor) sent(h *host, f *wire.Frame) {
	a.demand(len(f.Body) <= wire.MaxStreamBody, "replica %d: %v of %d bytes", h.id, f.Kind, len(f.Body))
	a.demand(f.Incarnation == h.disk.Incarnation, "replica %d: %v of incarnation %d, disk says %d", h.id, f.Kind, f.Incarnation, h.disk.Incarnation)
	if needsPromise[f.Kind] {
		a.bound[h.id][f.View.Epoch()] = max(a.bound[h.id][f.View.Epoch()], f.Incarnation)
		a.demand(f.View <= h.disk.View, "replica %d: %v of view %d, promised on disk is %d", h.id, f.Kind, f.View, h.disk.View)
		a.demand(h.core.State().Status != Recovering, "replica %d: %v while it recovers", h.id, f.Kind)
	}
	switch {
	case claimKinds[f.Kind]:
		a.demand(f.View >= h.disk.View, "replica %d: acknowledges in view %d, promised is %d", h.id, f.View, h.disk.View)
		a.claims[h.id][f.View] = max(a.claims[h.id][f.View], f.Op)
		lagged := h.journal.lagged
		a.demand(lagged == nil || f.View == lagged.view && f.Op <= lagged.op || f.Op <= f.Chosen,
			"replica %d: acknowledges op %d of view %d, and its disk lags since %+v", h.id, f.Op, f.View, lagged)
	case f.Kind == wire.KindViewChange:
		a.voted(h, f)
	}
}

// voted checks that a vote covers everything that was acknowledged in its view.
func (a *auditor) voted(h *host, f *wire.Frame) {
	v, err := wire.DecodeBody(f.Kind, f.Body)
	if err != nil {
		a.demand(false, "replica %d: %v", h.id, err)
		return
	}
	view := v.(*ViewChange).LastNormal
	claimed := a.claims[h.id][view]
	a.demand(f.Op >= claimed, "replica %d: votes with %d ops of view %d after acknowledging %d", h.id, f.Op, view, claimed)
}

// restored compares an installed snapshot with the state of the other replicas after the same op.
func (a *auditor) restored(h *host, op Op) {
	was := h.applied
	a.demand(op > was, "replica %d: goes back from op %d to the state after op %d", h.id, was, op)
	if err := h.restore(op); err != nil {
		a.demand(false, "replica %d: %v", h.id, err)
		return
	}
	if a.g.named && op < a.base() {
		return // it has not heard of the later generation
	}
	if op < a.base() || op > a.top() {
		a.demand(false, "replica %d: restores op %d, and chosen is op %d", h.id, op, a.top())
		return
	}
	a.demand(h.digest == a.digests[op-a.base()], "replica %d: the state after op %d is another than elsewhere", h.id, op)
	a.restores[a.before[h.id]]++
}

// unstaged counts dropped snapshots.
func (a *auditor) unstaged(h *host) {
	if h.stagedOp != 0 {
		a.abandoned++
	}
}

// chose adds a chosen entry to the ledger, or compares it with the entry there.
func (a *auditor) chose(h *host, e Entry) {
	a.demand(e.Op == h.applied, "replica %d: applies op %d as number %d", h.id, e.Op, h.applied)
	if a.g.named && a.choseInChange(h, e) {
		return
	}
	if g := e.Op.Generation(); g < a.epoch.Generation() { // it completes its copy of an earlier epoch
		n := int(opName(e.Op))
		a.demand(n < len(a.former[g]) && h.digest == a.former[g][n], "replica %d: op %d of a former epoch is another than it was", h.id, n)
		return
	}
	switch next := a.top() + 1; {
	case e.Op < next:
		if was := a.ledger[e.Op-a.base()-1].body; was != string(e.Body) {
			a.demand(false, "replica %d: op %d is chosen as %s and was %s", h.id, e.Op,
				commands(e.Body), commands([]byte(was)))
		}
	case e.Op == next:
		a.ledger = append(a.ledger, choice{string(e.Body), h.core.State().LastNormal})
		a.digests = append(a.digests, link(a.digests[len(a.digests)-1], e.Body))
		a.first(e)
	default:
		a.demand(false, "replica %d: op %d is chosen before op %d", h.id, e.Op, next)
	}
}

// first checks that the commands of an entry were proposed, and that each is chosen only once.
func (a *auditor) first(e Entry) {
	var b Batch
	err := DecodeBatch(e.Body, &b)
	a.demand(err == nil, "op %d: %v", e.Op, err)
	for _, c := range b.Commands {
		if isTransaction(c) {
			a.choseTransaction(e.Op, string(c))
			continue
		}
		done, ok := a.offered[string(c)]
		a.demand(ok, "op %d holds %q, which nobody proposed", e.Op, c)
		a.demand(!done, "op %d holds %q a second time", e.Op, c)
		a.offered[string(c)] = true
	}
}

func (a *auditor) proposed(command string) { a.offered[command] = false }

// serves checks that a replica that begins to serve has applied everything that was chosen in
// earlier views. A later view may exist without its knowledge.
func (a *auditor) serves(h *host) {
	if a.g.named && !a.checkKept(h) {
		return
	}
	for i, c := range a.ledger[min(h.applied, a.top())-a.base():] {
		a.demand(c.by > h.core.State().LastNormal, "replica %d: serves with %d ops applied, and %d is chosen", h.id, h.applied, int(h.applied)+i+1)
	}
}

func (a *auditor) asked(ticket uint64) { a.reads[ticket] = a.top() }

// confirmed checks that a read returns everything that had been chosen on any replica when it was
// requested.
func (a *auditor) confirmed(h *host, ticket uint64) {
	need, ok := a.reads[ticket]
	a.demand(ok, "replica %d: confirms read %d, which nobody asked", h.id, ticket)
	a.demand(h.applied >= need, "replica %d: read %d is confirmed at op %d and was asked after op %d", h.id, ticket, h.applied, need)
	delete(a.reads, ticket)
	a.answered(h, ticket)
	a.confirmations++
}
