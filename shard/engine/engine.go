package engine

import (
	"fmt"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/seal"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/leader"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/route"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/usage"
)

// Engine is the engine of a shard under Multi-Paxos: the log, and the transactions that it orders.
type Engine struct {
	core    *paxos.Core
	state   *participant.State
	leader  *leader.Leader
	batch   paxos.Batch     // the last one that was applied
	replies []replica.Reply // returned by the last Ready
	// decoder reads the proposals of clients. noted are the answers to them. logged is what the
	// core has said last about the leader's commands.
	decoder   participant.Decoder
	noted     []replica.Reply
	logged    uint64
	secrets   *seal.Keys // see SetSecrets
	transfers transfers
	alarms    alarms
	steady    steadyClock
	role      paxos.Role // the last one, without Pausing
	lastReady lastReady
	held      heldRequests
	lost      lossReport
	// undecodable counts the chosen entries that are no batches. No leader makes such an entry.
	undecodable uint64
	// share divides the node's memory among its replicas. nodes are the names of the shard's
	// members. See SetMemory.
	share  func(taken int64) (limit int64)
	nodes  []string
	memory memory
	space  Space // or nil
	// archived: members get what they have missed from the journal.
	archived bool
	// confirmations has the bodies of some replies in noted.
	confirmations confirmations
}

func newEngine(core *paxos.Core, state *participant.State, cfg leader.Config) *Engine {
	core.SetSummary(func() paxos.Summary {
		held := state.Store().Stats()
		return paxos.Summary{Keys: int64(held.Keys), Bytes: held.Live, Time: int64(state.Clock())}
	})
	core.SetIdentify(identify)
	if core.State().AwaitsSync {
		cfg.NetworkTrip, cfg.DeferCommits = core.Fitness().Trip, true
	}
	e := &Engine{core: core, state: state, leader: leader.New(&state.Reader, cfg), decoder: state.NewDecoder(), archived: core.State().Archived}
	e.memory.engine = e
	e.leader.SetHasCopy(core.Role().HasState) // requests can come before the first Ready
	return e
}

// Step passes frames of the own shard to the core, and frames of clients and other shards to the
// leader. node is the name of the sender's node, or empty, see [paxos.Message].
func (e *Engine) Step(t replica.Instant, from wire.Addr, node string, f wire.Frame) {
	switch {
	case e.memory.postpones(t, &f), e.held.add(from, &f):
	case f.Kind == wire.KindInquiry:
		e.leader.Inquiry(t.Now, from, f.Body)
	case f.Kind == wire.KindInquiryReply:
		e.leader.InquiryReply(t.Now, route.Target{Shard: f.Shard, Replica: f.Sender}, f.Body)
	case f.Kind == wire.KindRollbackInquiry:
		e.leader.RollbackInquiry(t.Now, from, f.Body)
	case f.Kind == wire.KindRollbackReply:
		e.leader.RollbackReply(t.Now, route.Target{Shard: f.Shard, Replica: f.Sender}, f.Body)
	case f.Kind.AcrossShards():
		e.leader.AboutSlots(t.Now, from, route.Target{Shard: f.Shard, Replica: f.Sender}, f.Kind, f.Body)
	case f.Kind == wire.KindForward:
		e.forwarded(t, f.Body)
	case f.Kind == wire.KindPropose:
		e.propose(t, wire.Caller{Addr: from, Ticket: f.Ticket}, f.Body)
	case f.Kind == wire.KindConfirm:
		e.noted = e.confirmations.answer(e.noted, e.core, wire.Caller{Addr: from, Ticket: f.Ticket}, f.Body)
	case f.Kind.FromReplica():
		e.core.Step(t.Now, paxos.Message{Frame: f, From: node})
	default:
		e.leader.RequestFrom(t.Now, wire.Caller{Addr: from, Ticket: f.Ticket}, f.Kind, f.Body)
	}
}

// RefusePlaintext answers a request in plaintext at a node that serves only logins.
func (e *Engine) RefusePlaintext(from wire.Addr, f wire.Frame) {
	e.leader.RefuseClear(from, f.Kind, f.Body)
}

// Acked passes an entry or a proposal to the core that the offload has stored.
func (e *Engine) Acked(t replica.Instant, f wire.Frame) {
	if f.Kind == wire.KindPropose {
		e.recordAcked(t, &f)
		return
	}
	e.core.Step(t.Now, paxos.Message{Frame: f, Acked: true})
}

// Tick passes the time to the core and to the leader.
func (e *Engine) Tick(t replica.Instant) {
	e.space.tell(e)
	e.core.Tick(t.Now)
	e.core.Expect(t.Now, e.leader.Silence())
	e.remind(t)
	e.core.SetLevel(e.state.Level())
	e.leader.SetLevel(e.core.CommonLevel())
	e.leader.SetRoundTrip(e.core.RoundTrip())
	e.leader.SetStrain(e.core.Strain())
	e.leader.Tick(t.Now)
	e.release(t)
	e.memory.measure()
	e.memory.keepBudget(t)
	e.memory.tidy(t.Now)
}

// NextDeadline returns when Tick must be called next if no frame arrives.
func (e *Engine) NextDeadline() wire.Time {
	at := e.core.NextDeadline()
	if due, ok := e.leader.NextDeadline(); ok {
		at = min(at, due)
	}
	if e.memory.tidyAt != 0 {
		at = min(at, e.memory.tidyAt)
	}
	return at
}

// SetMemory sets the function that divides the node's memory among its replicas. It gets the memory
// that the data of this replica takes, and returns its limit; 0 is no limit. If a client's write is
// refused for lack of memory, the error names the node, by its name in nodes.
func (e *Engine) SetMemory(share func(taken int64) (limit int64), nodes []string) {
	e.share, e.nodes = share, nodes
}

// SetLimits replaces the limits of the kept log and of the history for watches. They depend on how
// many replicas the node has.
func (e *Engine) SetLimits(keepBytes, pinBytes int, historyBytes int64) {
	e.core.SetKeep(keepBytes, pinBytes)
	e.state.SetHistoryBytes(historyBytes)
}

// Drained reports that the offload is fenced, so that the core can change its view.
func (e *Engine) Drained(t replica.Instant, acknowledged wire.Time) {
	e.core.Drained(t.Now, acknowledged)
}

// BestCopy returns the copy from which the shard would go on if its loss were accepted.
func (e *Engine) BestCopy() (paxos.BestCopy, error) { return e.core.BestCopy() }

// AcceptLoss lets a lost shard begin again from that copy, or empty.
func (e *Engine) AcceptLoss(t replica.Instant) error { return e.core.AcceptLoss(t.Now) }

// SetPast passes on what other nodes know about the shard, see [paxos.Past].
func (e *Engine) SetPast(p paxos.Past) { e.core.SetPast(p) }

// SetClaim sets the function that a follower calls before it appends an op. See
// [replica.Engine].
func (e *Engine) SetClaim(claim func(wire.Op, []byte) bool) { e.core.SetClaim(claim) }

// SetTake sets the function that a follower calls before it records a proposal. See
// [replica.Engine].
func (e *Engine) SetTake(take func([]wire.Cell) bool) { e.core.SetTake(take) }

// RecordClaimed writes the log to the journal, up to the op that is being claimed.
func (e *Engine) RecordClaimed(write func(*paxos.JournalRecords) error) error {
	return e.core.RecordClaimed(write)
}

// SetRoom sets the function that reports whether the network has room for a large answer.
func (e *Engine) SetRoom(room func(to wire.Addr, bytes int) bool) { e.leader.SetCanSend(room) }

// SetPathBytes calls the same method of [paxos.Core].
func (e *Engine) SetPathBytes(bytes int) { e.core.SetPathBytes(bytes) }

// ArmConfig returns the arguments for the offload, and whether it may act.
func (e *Engine) ArmConfig() (paxos.Arm, bool) { return e.core.ArmConfig() }

// Acks returns the last op of the log, and appends the last op that each follower has acknowledged.
func (e *Engine) Acks(to []wire.Op) (wire.Op, []wire.Op) { return e.core.Acks(to) }

// State returns the state of the replica.
func (e *Engine) State() replica.State {
	state := e.core.State()
	state.Reads.ByClient = e.leader.Traffic().FastReads
	return replica.State{
		State: state, Applied: e.state.Applied(), Ignored: e.core.Ignored(),
		LogBytes: e.core.KeptBytes(), Throttled: e.core.Throttled(), Snapshots: e.transfers.counts,
	}
}

// Standing returns the view and incarnation that every answer carries.
func (e *Engine) Standing() (wire.View, wire.Incarnation) { return e.core.Standing() }

// Wall returns the time that answers to clients carry.
func (e *Engine) Wall() int64 { return e.leader.Wall() }

// Level returns the feature level of the applied state.
func (e *Engine) Level() wire.Level { return e.state.Level() }

// Hash returns the digest of the applied state. Replicas that have applied the same op have the
// same one.
func (e *Engine) Hash() uint64 { return e.state.Hash() }

// Presence returns what the replica knows of its leader and of the other members.
func (e *Engine) Presence() paxos.Presence {
	p := e.core.Presence()
	p.Outrun = p.Outrun || e.transfers.outrun
	return p
}

// Stop asks whether this replica may stop without the shard losing its data, and returns the
// members that must be back first. See [paxos.Core.Stop].
func (e *Engine) Stop(now wire.Time, turn uint32, decided bool) []wire.ReplicaID {
	return e.core.Stop(now, turn, decided)
}

// Transactions returns counts of sessions, transactions and waiting requests.
func (e *Engine) Transactions() leader.Stats {
	stats := e.leader.Stats()
	stats.Alarms += e.undecodable
	return stats
}

// Rollback describes the rollback after a power loss.
func (e *Engine) Rollback() leader.RollbackState { return e.leader.Rollback() }

// Raise describes the raise to the oldest feature level at which the shard serves.
func (e *Engine) Raise() leader.RaiseState { return e.leader.Raise() }

// Slots describes what the shard does about its slots.
func (e *Engine) Slots() slots.Progress { return e.leader.Slots() }

// Traffic counts the requests of clients.
func (e *Engine) Traffic() leader.Traffic { return *e.leader.Traffic() }

// Contended returns the keys with the most conflicts and waits, see [leader.Leader.Contended].
func (e *Engine) Contended() ([]leader.Contended, wire.Duration) { return e.leader.Contended() }

// Usage calls the same method of [leader.Leader].
func (e *Engine) Usage() usage.Report { return e.leader.Usage() }

// Participant returns the replicated state of the shard, for reading.
func (e *Engine) Participant() *participant.Reader { return &e.state.Reader }

// Core returns the replicated log.
func (e *Engine) Core() *paxos.Core { return e.core }

func (e *Engine) String() string {
	s := e.core.State()
	return fmt.Sprintf("%v in view %d, chosen %d of %d", s.Status, s.Promised, s.Chosen, s.Last)
}
