package participant

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/changelog"
	"github.com/anodekv/anode/txn/gate"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/move"
	"github.com/anodekv/anode/txn/mvcc"
	"github.com/anodekv/anode/txn/occ"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/topology"
	"github.com/anodekv/anode/txn/twopc"
	"github.com/cespare/xxhash/v2"
	"github.com/tidwall/btree"
)

// Config identifies a shard. All of its replicas have the same one, except for HistoryBytes.
type Config struct {
	Shard wire.ShardID
	Map   topology.Map // of the bootstrap
	// Generation is the shard's generation when the log begins.
	Generation wire.Generation
	// HistoryBytes bounds the changes that this replica keeps for watches. 0 is the default.
	HistoryBytes int64
}

// State is the replicated state of one shard.
type State struct{ Reader }

// Reader reads a [State]. It follows the state: what it returns may change with the next entry.
type Reader struct {
	decoder    Decoder // of commands that the leader has not decoded
	shard      wire.ShardID
	generation wire.Generation

	store *mvcc.Store
	// history has the latest changes. Replicas may keep different amounts, so no command reads it.
	history *changelog.History
	// locks are those of all prepared transactions. Invariant: a transaction has locks if and only
	// if its record has StatusYes.
	locks    *occ.Set
	sessions map[txn.ClientID]*session
	// sessionOrder has the same sessions.
	sessionOrder sessionOrder
	// quota counts the sessions by host. deleteSessions are those that admit only deletes.
	quota          map[quotaKey]int
	deleteSessions int
	records        int // in all sessions
	users          perm.Table
	own            ownership
	gate           gate.Gate

	applied wire.Op
	level   wire.Level // see package feature
	// clock is the timestamp of the last command. It never goes back.
	clock txn.Timestamp
	// proposed is the time at which the leader proposed the entry that is being applied.
	proposed txn.Timestamp
	// undated is the end of the time in which commits got timestamps later than the time of day.
	// See checkClock.
	undated txn.Timestamp
	steps   steps
	// orphans are the commits below their client's low-water mark that other participants may still
	// ask for. The participants agree when to forget them.
	orphans *btree.BTreeG[txn.ID]
	// recent are the newest commits over several shards.
	recent   recentCommits
	endings  endings
	unproven unproven
	// digest is the sum of the digests of all sessions and records. A sum does not depend on the
	// order of its terms, so that each change can update it.
	digest uint64

	snapshots uint64 // taken so far, see copyOnWrite
	pool      pool

	unreadable uint64 // commands that no leader should have proposed
	alarms     uint64 // outcomes that contradict the log
	counts     Counts
	results    []Result // that Apply returned last
}

// Counts counts what happened in the log without a request from a client. Snapshots contain it, so
// that all replicas agree.
type Counts struct {
	// SettledCommits and SettledAborts count the outcomes of transaction recovery.
	SettledCommits uint64 `json:"recovered_commits" metric:"transactions_recovered_total,outcome=committed" help:"Transactions that the participants settled, because the coordinator was silent."`
	SettledAborts  uint64 `json:"recovered_aborts" metric:"transactions_recovered_total,outcome=aborted"`
	// SettledLost counts those among SettledAborts whose outcome was lost with a participant's
	// state.
	SettledLost uint64 `json:"given_up" metric:"transactions_given_up_total" help:"Transactions that were aborted because a shard that took part has lost its data."`
	// RefusedLate counts prepares that arrived after a refusal.
	RefusedLate uint64 `json:"refused_late" metric:"prepares_refused_late_total" help:"Prepares that came when their transaction was settled already."`
	// Forgotten counts commits that the participants agreed to forget. Expired counts sessions.
	Forgotten uint64 `json:"forgotten"`
	Expired   uint64 `json:"expired_sessions" metric:"sessions_expired_total" help:"Sessions that ended because their clients were silent."`
	// RolledBack counts the writes that were removed after losses of data, because other shards had
	// lost a part of a transaction. Split counts the transactions that could not be removed
	// everywhere.
	RolledBack uint64 `json:"rolled_back" metric:"writes_rolled_back_total" help:"Writes that were rolled back after a power loss, because another shard had lost a part of their transaction or of an earlier one."`
	Split      uint64 `json:"split" metric:"transactions_split_total" help:"Transactions of which one shard has lost its part in a power loss, while another shard has kept its part."`
	// ExpiredKeys counts the keys that a Sweep has deleted.
	ExpiredKeys uint64 `json:"expired_keys" metric:"keys_expired_total" help:"Keys that were deleted because they had expired."`
	// Withdrawn counts the votes that their coordinators have taken back.
	Withdrawn uint64 `json:"withdrawn" metric:"transactions_withdrawn_total" help:"Prepared transactions that their clients withdrew, because another shard did not vote or the caller left."`
}

// New returns the state before the first entry.
func New(cfg Config) *State {
	if cfg.Map.Shards == 0 {
		panic("participant: a shard map without shards")
	}
	s := &State{newReader(NewDecoder(cfg.Shard, cfg.Map), cfg.Generation, cfg.HistoryBytes)}
	return s
}

func newReader(d Decoder, generation wire.Generation, historyBytes int64) Reader {
	byID := func(a, b txn.ID) bool { return a.Compare(b) < 0 }
	return Reader{
		decoder: d, shard: d.shard, generation: generation, level: feature.First, history: changelog.New(historyBytes),
		store: mvcc.New(), locks: occ.NewSet(), sessions: map[txn.ClientID]*session{}, quota: map[quotaKey]int{},
		sessionOrder: newSessionOrder(),
		orphans:      btree.NewBTreeGOptions(byID, btree.Options{NoLocks: true}),
		own:          ownership{Ownership: move.Ownership{Slots: slots.AtBootstrap(d.keys, d.shard)}},
	}
}

// Result is what a command did, or found.
type Result struct {
	Kind wire.Kind // of the command; 0 if it could not be read
	ID   txn.ID    // of the command, see [Command]
	// Status is the status of the transaction after the command. It is 0 if the command opened a
	// session or if Objection is set.
	Status txn.Status
	Time   txn.Timestamp // of the vote or the commit
	Key    []byte        // on which validation or an operation failed
	// Failure and Sums are the same as in [txn.TxnReply].
	Failure txn.Failure
	Sums    []int64
	// Session is the op that opened the session. DeletesOnly means that it admits only deletes.
	Session     wire.Op
	DeletesOnly bool
	// Objection says why an outcome was not accepted.
	Objection string
	// Denial names the user and what it may not do. A denied transaction has StatusNo. Another
	// denied command has no status.
	Denial   string
	Released *txn.Work // locks that the command released
	Voted    bool      // the command is a Prepare, and this was the vote; the last one can commit
	Frozen   bool      // see [twopc.Resolve]
	// Standing is that of a transaction that holds its locks after the command.
	Standing twopc.Standing
}

// Apply applies one entry of the log: its commands, in order, and the time at which the leader
// proposed it. Entries must come in the order of the log and without gaps. If decoded is not nil,
// it holds for each command what the caller has decoded already, or nil.
//
// Apply returns one result for each command. The next call overwrites them. Commands that cannot be
// read change nothing and are counted, on every replica alike.
func (s *State) Apply(op wire.Op, proposed txn.Timestamp, commands [][]byte, decoded []Command) []Result {
	if op != s.applied+1 {
		panic(fmt.Sprintf("participant: op %d applied after op %d", op, s.applied))
	}
	s.applied = op
	if s.store.Floor() == txn.After(op-1) { // the first entry of a generation after a loss of data
		s.store.LoadHorizon(max(proposed, s.clock+1)) // the past may have been different
		s.history.Reset(s.store.Horizon())
	}
	if len(commands) > 0 {
		s.passTime(proposed)
	}
	s.pool.nextEntry()
	s.own.written = nil
	clear(s.results)
	s.results = s.results[:0]
	var ahead []Command
	for i, b := range commands {
		if len(ahead) == 0 {
			ahead = s.lookAhead(i, commands, decoded)
		}
		c := ahead[0]
		ahead[0], ahead = nil, ahead[1:]
		at, time := txn.Position{Op: op, Index: uint32(i)}, s.tick(proposed)
		if decoded != nil && decoded[i] != nil {
			s.results = append(s.results, s.apply(c, wire.Kind(b[0]), at, time))
			continue
		}
		if c == nil || s.TooOldFor(c) || meaning(s.level).hasBasicLimits() && CheckBasic(c, len(b)) != nil {
			s.unreadable++
			s.results = append(s.results, Result{})
			continue
		}
		s.results = append(s.results, s.apply(c, wire.Kind(b[0]), at, time))
		s.decoder.Release(c)
	}
	s.checkClock(proposed)
	s.checkReach()
	s.store.Recycle()
	return s.results
}

func (s *State) apply(c Command, kind wire.Kind, at txn.Position, time txn.Timestamp) Result {
	id := c.ID()
	s.copyOnWrite(id.Client)
	r := c.apply(s, at, time)
	r.Kind, r.ID = kind, id
	return r
}

// tick returns the timestamp of the next command: the time at which the leader proposed the entry,
// but later than that of every earlier command.
func (s *State) tick(proposed txn.Timestamp) txn.Timestamp {
	if s.clock < math.MaxInt64 {
		s.clock++
	}
	s.clock, s.proposed = max(s.clock, proposed), proposed
	return s.clock
}

// MaxAhead bounds how far the commit timestamp from a client may be ahead of the wall clocks of the
// shard. The shard's clock follows that time and never goes back. An honest client sends the time
// of the latest vote, which is only slightly old. A later time can be right if the clocks of
// another shard are wrong. It is then accepted only from the other participants.
const MaxAhead = times.MaxAhead

// checkClock records whether the shard's clock is ahead of the time at which the leader proposed
// the last entry. If it is, commits get timestamps later than the time of day until the wall clocks
// reach the shard's clock.
func (s *State) checkClock(proposed txn.Timestamp) {
	if s.clock > proposed+MaxAhead {
		s.undated = s.clock
	}
}

// Hash is a digest of the whole state. Replicas that have applied the same op have the same one.
func (r *Reader) Hash() uint64 {
	var b [48]byte
	binary.LittleEndian.PutUint64(b[:], r.store.Hash())
	binary.LittleEndian.PutUint64(b[8:], r.digest+r.recent.digest+r.endings.digest()+r.users.Digest())
	binary.LittleEndian.PutUint64(b[16:], uint64(r.clock))
	binary.LittleEndian.PutUint64(b[24:], uint64(r.applied))
	binary.LittleEndian.PutUint64(b[32:], uint64(r.undated))
	binary.LittleEndian.PutUint64(b[40:], uint64(r.level))
	return xxhash.Sum64(b[:]) + r.steps.digest() + r.ownershipDigest() + r.unproven.digest() + r.gate.Digest()
}
