package paxos

import (
	"bytes"
	"fmt"
	"hash/fnv"
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos/ir"
	"github.com/anodekv/anode/txn/tapir"
)

// In tests, commands with a slash are transactions: "name/keys", where each letter is a key. The
// name is the ID. "name/keys!" is another command with this ID.

func isTransaction(command []byte) bool { return bytes.IndexByte(command, '/') >= 0 }

func identify(command []byte) (ir.ID, bool) {
	name, _, ok := bytes.Cut(command, []byte("/"))
	h := fnv.New64a()
	_, _ = h.Write(name)
	return ir.ID{Client: 1, Seq: h.Sum64()}, ok
}

func keysOf(command string) string {
	_, keys, _ := strings.Cut(command, "/")
	return strings.TrimSuffix(keys, "!")
}

func proposalOf(command string) ir.Proposal {
	id, _ := identify([]byte(command))
	p := ir.Proposal{ID: id, Command: []byte(command), Cells: []wire.Cell{wire.CellOfID(id.Client, id.Seq)}}
	for _, key := range keysOf(command) {
		p.Cells = append(p.Cells, wire.CellOf([]byte(string(key))))
	}
	return p
}

func conflict(a, b string) bool { return strings.ContainsAny(keysOf(a), keysOf(b)) }

// earlyCalls are the clients that propose transactions to all replicas of a group. They check the
// fast path: the log must have a transaction that was decided, and before it only those conflicting
// ones that were applied when the leader replied.
type earlyCalls struct {
	calls map[string]*earlyCall
	// order has the transactions in the order in which they were chosen first, and chosen the first
	// op of each.
	order   []string
	chosen  map[string]Op
	decided int
}

type earlyCall struct {
	tally   tapir.Tally
	before  []string // the conflicting transactions that the leader had applied
	decided bool
	view    View // of the last early reply
}

func (e *earlyCalls) of(command string) *earlyCall {
	if e.calls[command] == nil {
		e.calls[command] = &earlyCall{}
	}
	return e.calls[command]
}

// acceptedCommands are those that a leader has accepted in one view, in order.
type acceptedCommands struct {
	view     View
	commands []string
	logged   int
}

func (h *host) accepted() *acceptedCommands {
	if v := h.core.State().LastNormal; h.inTerm.view != v || int(h.core.Logged()) < h.inTerm.logged {
		h.inTerm = acceptedCommands{view: v}
	}
	return &h.inTerm
}

// hasApplied reports whether a host has applied a transaction.
func (g *group) hasApplied(h *host, command string) bool {
	op, chosen := g.auditor.early.chosen[command]
	return chosen && op <= h.applied
}

func transactions(body []byte) (all []string) {
	var b Batch
	_ = DecodeBatch(body, &b)
	for _, c := range b.Commands {
		if isTransaction(c) {
			all = append(all, string(c))
		}
	}
	return all
}

// offer gives a proposal to a replica. A leader logs it, and a follower records it.
func (g *group) offer(h *host, command string) (recorded bool) {
	if _, ok := g.auditor.offered[command]; !ok {
		g.auditor.proposed(command)
	}
	if h.core.Role().Serving {
		if !g.hasApplied(h, command) && !slices.Contains(h.accepted().commands, command) {
			_ = g.propose(h, command)
		}
		g.carryOut(h)
		return false
	}
	if h.offload.proposals.on && g.recordInOffload(h, command) {
		return true
	}
	view, incarnation := h.core.Standing()
	number := h.number()
	if !g.hasApplied(h, command) && !h.core.Record(h.clock(g.now), proposalOf(command)) {
		return false
	}
	starts := h.starts
	g.carryOut(h)
	if h.starts == starts && h.core != nil {
		g.auditor.early.of(command).tally.Noted(number, view, incarnation)
		g.auditor.decide(command)
	}
	return true
}

// replyEarly sends the early replies of a leader for what has just entered its log.
func (g *group) replyEarly(h *host) {
	in := h.accepted()
	for ; in.logged < min(int(h.core.Logged()), len(in.commands)); in.logged++ {
		command := in.commands[in.logged]
		view, incarnations, ok := h.core.EarlyTerms()
		if !isTransaction([]byte(command)) || !ok || g.obstructed(h, command) {
			continue
		}
		call := g.auditor.early.of(command)
		if call.decided {
			continue
		}
		call.before = nil
		for _, other := range g.auditor.early.order {
			if g.hasApplied(h, other) && conflict(other, command) {
				call.before = append(call.before, other)
			}
		}
		call.view = view
		call.tally.Yes(view, incarnations)
		g.auditor.decide(command)
	}
}

// obstructed reports whether an entry before a command is not applied and conflicts with it.
func (g *group) obstructed(h *host, command string) bool {
	for op := h.applied + 1; op <= h.core.State().Last; op++ {
		for _, other := range transactions(h.core.Body(op)) {
			if other == command {
				return false
			}
			if conflict(other, command) {
				return true
			}
		}
	}
	return false
}

// decide checks whether the client of a transaction knows that it is decided.
func (a *auditor) decide(command string) {
	call := a.early.of(command)
	if call.decided || !call.tally.Decided() {
		return
	}
	call.decided = true
	a.early.decided++
	a.g.say("%s is decided early", command)
	a.checkOrder(command)
}

// checkOrder checks what the log has before a transaction that was decided on the fast path.
func (a *auditor) checkOrder(command string) {
	call, at := a.early.calls[command], slices.Index(a.early.order, command)
	if call == nil || !call.decided || at < 0 {
		return
	}
	for _, other := range a.early.order[:at] {
		a.demand(!conflict(other, command) || slices.Contains(call.before, other),
			"%s was decided early, and %s came before it", command, other)
	}
}

// choseTransaction notes that a transaction is chosen. A second time has no effect.
func (a *auditor) choseTransaction(op Op, command string) {
	if _, again := a.early.chosen[command]; !again {
		a.early.order, a.early.chosen[command] = append(a.early.order, command), op
		a.checkOrder(command)
	}
}

// keptEarly checks that a replica that begins to serve has applied what was decided on the fast
// path in earlier views.
func (a *auditor) keptEarly(h *host) {
	for command, call := range a.early.calls {
		a.demand(!call.decided || call.view >= h.core.State().LastNormal || a.g.hasApplied(h, command),
			"replica %d: serves without %s, which was decided early", h.id, command)
	}
}

// remind lets a follower ask about proposals that its log should have.
func (g *group) remind(h *host) {
	for _, p := range h.core.Overdue(h.clock(g.now)) {
		if g.hasApplied(h, string(p.Command)) {
			h.core.Settle(p.ID)
		} else {
			h.core.Forward(p)
		}
	}
}

// A transaction is decided on the fast path. All processes are killed, and the host of the leader
// is lost.
func TestProposalsSurviveTheProcess(t *testing.T) {
	if wrong := killedWithProposals(); wrong != "" {
		t.Error(wrong)
	}
}

func killedWithProposals() string {
	g := killWithProposals(false)
	if g.auditor.early.decided != 1 {
		return "it is not decided early"
	}
	return g.keeps(1, 2)
}

// The leader waits for its disk, and the followers do not. Its entry is not on disk when all
// processes are killed, and only one follower returns. So it must not have replied early.
func TestLeadersReplyEarlyWhenTheirEntryIsSaved(t *testing.T) {
	if wrong := killedBeforeSync(); wrong != "" {
		t.Error(wrong)
	}
}

func killedBeforeSync() string {
	g := killWithProposals(true)
	if g.auditor.early.decided == 0 {
		return ""
	}
	return g.keeps(0, 1)
}

// killWithProposals proposes a transaction to all replicas of a group, and kills them before the
// followers have received the entry. If leaderSyncs is set, the entry of the leader is not on disk.
func killWithProposals(leaderSyncs bool) *group {
	g := newGroup(3, 1, DefaultTiming(), DefaultLimits())
	g.durability = journaled
	g.hosts[0].awaitsSync = leaderSyncs
	g.startFormed()
	g.passAll(30 * wire.Millisecond)
	for _, h := range g.hosts {
		g.syncJournal(h, len(h.journal.waiting)) // otherwise it lags
	}
	g.passAll(5 * wire.Millisecond)
	for _, h := range g.hosts[1:] {
		g.offer(h, killedProposal)
	}
	g.offer(g.hosts[0], killedProposal) // its frames are lost
	if leaderSyncs {
		g.hosts[0].journal.waiting = nil
	}
	for _, h := range g.hosts {
		g.kill(h)
	}
	return g
}

const killedProposal = "one/a"

// keeps starts some of the replicas, and says what is wrong if they lack the transaction.
func (g *group) keeps(replicas ...ReplicaID) string {
	for _, r := range replicas {
		g.start(g.hosts[r])
	}
	g.passAll(wire.Second)
	switch leader := g.serving(); {
	case g.auditor.err != nil:
		return g.auditor.err.Error()
	case leader == nil || !g.hasApplied(leader, killedProposal):
		return "it is lost"
	}
	return ""
}

// A follower loses power, and enters the same view again. It has not recorded in its new
// incarnation what it had recorded before, and a restart must not find that.
func TestRecoveryEndsProposals(t *testing.T) {
	g := newGroup(3, 1, DefaultTiming(), DefaultLimits())
	g.durability = journaled
	g.startFormed()
	g.passAll(30 * wire.Millisecond)
	h := g.hosts[2]
	g.syncJournal(h, len(h.journal.waiting))
	g.passAll(5 * wire.Millisecond)
	g.offer(h, killedProposal)
	g.syncJournal(h, len(h.journal.waiting))
	before := len(h.journal.disk.proposals)
	g.cutPower(h)
	g.start(h)
	g.lose = func(p packet) bool { return p.frame.Kind == wire.KindForward }
	g.passAll(100 * wire.Millisecond)
	g.syncJournal(h, len(h.journal.waiting))
	if s := h.core.State(); s.Status != Normal || s.LastNormal != 0 || before != 1 || len(h.journal.disk.proposals) != 0 {
		t.Errorf("%v in view %d: the journal had %d proposals, and has %d", s.Status, s.LastNormal, before, len(h.journal.disk.proposals))
	}
}

func (s *scenario) record(a *arguments) {
	h := s.host(a)
	for _, command := range a.rest() {
		if s.offer(h, command) {
			s.printf("%d holds %s", h.id, command)
		} else {
			s.printf("%d is silent about %s", h.id, command)
		}
	}
}

// proposeToAll lets a client of the explorer send a transaction to all replicas.
func (e *explorer) proposeToAll() {
	e.counter++
	const keys = "abcdef"
	from := e.early.Intn(len(keys))
	command := fmt.Appendf(nil, "t%d/%s", e.counter, keys[from:min(len(keys), from+1+e.early.Intn(2))])
	for _, h := range e.hosts {
		if e.early.Intn(12) == 0 {
			continue
		}
		f := frame(wire.KindPropose, 0, 0, 0, command)
		e.schedule(packet{h.id, h.id, f}, Duration(e.early.Int63n(int64(2*e.weather.delay))))
		if e.early.Intn(8) == 0 { // late, when its entry may have come and gone
			e.schedule(packet{h.id, h.id, f}, Duration(e.early.Int63n(int64(100*wire.Millisecond))))
		}
	}
}
