package sim

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/bench/check/programs"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/slots"
)

// Situations of transactions of the SDK.
const (
	readOnlyOneRound  = "read-only transaction over several shards in one round"
	readOnlyInSteps   = "read-only transaction of several steps without validation"
	readOnlyValidated = "read-only transaction validated"
	scanOneRound      = "scan of several shards in one round"
	turnHeld          = "read-only transaction at a held moment"
	heldWrote         = "run at a held moment that writes"
	turnDied          = "client crashed in its turn"
)

// stampShare is the share of the updates that ask for their stamp.
const stampShare = 0.25

// record is a transaction in progress. Each attempt of its function that reaches the commit is a
// transaction of the history.
type record struct {
	*attempt
	s       *simulation
	process *process // nil for a driver
	// layouts are those that its client has had meanwhile, the present one last.
	layouts []*slots.Layout
	stamp   client.Stamp
	runs    int
	ended   bool
	// pipelined means that it has the option of that name.
	pipelined bool
}

// attempt is one run.
type attempt struct {
	of  *record
	txn check.Txn
	// uses has the calls that read. written has each key once.
	uses    []programs.Use
	written []string
	// sealed means that it may take effect, since sealedAt.
	sealed   bool
	sealedAt wire.Time
	// ids are those of its commits, as far as they were overheard. They are above afterSeq.
	ids      []txn.ID
	afterSeq uint64
	// early is the number of fast-path commits of its client before the commit.
	early        uint64
	held, inTurn bool
	uncommitted  bool
	entry        *entry // of the ledger, or nil
}

func (s *simulation) newRecord(client int, layout *slots.Layout) *record {
	r := &record{s: s, layouts: []*slots.Layout{layout}}
	r.attempt = &attempt{of: r, txn: check.Txn{Client: client, Start: int64(s.w.now)}}
	return r
}

func (r *record) Options(readOnly bool) (all []client.Option) {
	w := r.s.w
	if r.s.healed {
		return nil
	}
	if w.chance(0.4) {
		all = append(all, client.Attempts(1+w.rand.Intn(2)))
	}
	if w.chance(0.1) {
		all = append(all, client.Priority(client.Urgency(w.rand.Intn(3)-1)))
	}
	if !readOnly && r.s.rushes != nil && w.chance(0.5) {
		all = append(all, r.Pipelined())
	}
	if !readOnly && w.chance(stampShare) {
		all = append(all, client.StampTo(&r.stamp))
	}
	return all
}

func (r *record) Pipelined() client.Option {
	r.pipelined = true
	return client.Pipelined()
}

// Reset lets the next attempt begin when the function of the last one has returned. The SDK may
// have chosen its timestamp at any time since.
func (r *record) Reset() {
	next := &attempt{of: r, txn: check.Txn{Client: r.txn.Client, Start: max(r.txn.Start, int64(r.sealedAt))}}
	r.keepReads()
	if r.sealed {
		r.enter(check.Aborted)
	}
	r.attempt = next
	r.runs++
}

func (r *record) Op(ops ...check.Op) {
	r.txn.Ops = append(r.txn.Ops, ops...)
	for _, op := range ops {
		if op.Kind == check.KindRead {
			continue
		}
		r.write(op.Key)
		if !op.Value.Present {
			r.s.c.deleted[op.Key] = true
		} else if token := tokenOf(op.Value); token != "" && r.s.c.access != nil {
			r.s.c.access.admin.born[token] = r.s.w.now
		}
	}
}

// tokenOf returns the last part of a value that comes from [programs.Worker.Unique], or "".
func tokenOf(v check.Value) string {
	if i := strings.LastIndexByte(v.Data, 'c'); i >= 0 {
		return v.Data[i:]
	}
	return ""
}

func (a *attempt) write(keys ...string) {
	for _, key := range keys {
		if !slices.Contains(a.written, key) {
			a.written = append(a.written, key)
		}
	}
}

func (r *record) Used(u programs.Use) {
	if u.Kind == programs.UseWrite {
		r.write(u.Keys...)
		return
	}
	r.uses = append(r.uses, u)
	if u.Answered {
		r.checkAllowed(u)
	}
}

func (r *record) Seal(ctx context.Context, tx *client.Txn) error {
	r.held = tx != nil && extra.Of(tx).AtLockedSnapshot()
	r.uncommitted = tx != nil && extra.Of(tx).Uncommitted()
	r.afterSeq = r.process.overheard.seq
	r.early = r.process.coord.Stats().FastCommits
	for _, receipt := range r.seal() {
		if err := tx.Put(ctx, string(receipt.Key), receipt.Value); err != nil {
			return err
		}
	}
	if len(r.written) > 0 {
		r.process.planCrash(r)
	}
	return nil
}

// seal records that the attempt may take effect. It returns the receipts that it must write, too.
func (r *record) seal() []txn.Write {
	r.sealed = true
	r.sealedAt = r.s.w.now
	if r.s.ledger != nil && len(r.written) > 0 {
		r.entry = r.s.ledger.openFor(r.written)
	}
	r.s.watcher.expectWhole(r.attempt)
	return r.entry.receipts()
}

func (r *record) End(result programs.Result) {
	if r.process.dead {
		return
	}
	r.s.checkEarly(r.process.coord.Coordinator)
	r.checkPermissions(result)
	r.checkConflict(result.Err)
	if result.Queried && result.Outcome != check.Unknown {
		r.s.c.situations[mergedAsked]++
	}
	if result.Err == nil {
		r.countCommit()
	}
	if !r.stamp.IsZero() {
		r.s.memory.prove(r.time(), onlyWrites(r.txn).Ops)
		r.s.watcher.expectStamp(r.stamp, r.changes())
	}
	r.end(result.Outcome)
}

// time returns the commit time, or 0 if the client has not asked for it.
func (r *record) time() txn.Timestamp { return timestampOf(r.stamp.Time()) }

func timestampOf(t time.Time) txn.Timestamp {
	if t.IsZero() {
		return 0
	}
	return txn.Timestamp(t.UnixNano())
}

// changes returns the number of keys that the attempt writes.
func (a *attempt) changes() int { return len(a.written) + len(a.entry.receipts()) }

// abandon ends the transaction of a process that is gone.
func (r *record) abandon() {
	switch {
	case r.ended:
	case r.sealed && len(r.written) > 0:
		if r.inTurn {
			r.s.c.situations[turnDied]++
		}
		r.end(check.Unknown)
	default:
		r.end(check.Aborted)
	}
}

func (r *record) end(outcome check.Outcome) {
	r.ended = true
	if outcome != check.Committed {
		r.keepReads()
	}
	r.enter(outcome)
}

// enter puts the present run into the history.
func (r *record) enter(outcome check.Outcome) {
	s := r.s
	r.txn.End = int64(s.w.now)
	r.txn.Outcome = outcome
	if r.process == nil || !r.process.program.reader {
		s.report.count(outcome)
	}
	if slices.Contains(r.written, sums[0]) {
		s.sums.count(outcome)
	}
	if e := r.entry; e != nil {
		e.close(r.attempt, len(s.history))
	}
	if len(r.txn.Ops) > 0 || r.entry != nil {
		s.attempts[len(s.history)] = r.attempt
		s.history = append(s.history, r.txn)
	}
}

// noteLayout records the layout that the client has now. r may be nil.
func (r *record) noteLayout(l *slots.Layout) {
	if r != nil && !r.ended && l != r.layouts[len(r.layouts)-1] {
		r.layouts = append(r.layouts, l)
	}
}

// owners returns the shards to which the client may have gone for some slots.
func (r *record) owners(of slots.Set) (shards []wire.ShardID) {
	for _, l := range r.layouts {
		some, _ := l.Owners(of) // the client waits while a slot has none
		shards = append(shards, some...)
	}
	slices.Sort(shards)
	return slices.Compact(shards)
}

func (r *record) ownersOf(key string) []wire.ShardID { return r.owners(slots.OfKey([]byte(key))) }

// shards returns the shards in which the attempt may have read or written.
func (a *attempt) shards() (all []wire.ShardID) {
	keys := slices.Clone(a.written)
	for _, u := range a.uses {
		keys = append(keys, u.Keys...)
	}
	for _, key := range keys {
		all = append(all, a.of.ownersOf(key)...)
	}
	if a.scanned() {
		all = append(all, a.of.owners(slots.All())...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func (a *attempt) scanned() bool {
	return slices.ContainsFunc(a.uses, func(u programs.Use) bool { return u.Kind == programs.UseScan })
}

// shardsIn returns the shards to which a transaction of the history may have gone for a key.
func (s *simulation) shardsIn(index int, key string) []wire.ShardID {
	if a := s.attempts[index]; a != nil {
		return a.of.ownersOf(key)
	}
	return []wire.ShardID{s.c.shardOf([]byte(key))} // an expiry
}

// checkConflict fails the run if a transaction has failed for one that was merged with it.
func (r *record) checkConflict(err error) {
	e, ok := errors.AsType[*client.Error](err)
	if !ok || !errors.Is(e.Kind, client.ErrConflict) || e.Key == "" || r.runs > 1 || r.scanned() {
		return
	}
	if !slices.Contains(r.written, e.Key) &&
		!slices.ContainsFunc(r.uses, func(u programs.Use) bool { return slices.Contains(u.Keys, e.Key) }) &&
		!slices.ContainsFunc(r.entry.receipts(), func(w txn.Write) bool { return string(w.Key) == e.Key }) {
		r.s.w.fail("client %d: a conflict on %q, which its transaction does not use", r.txn.Client, e.Key)
	}
}

// countCommit counts the situations of an attempt that has committed.
func (r *record) countCommit() {
	switch count := r.s.c.situations; {
	case !r.sealed || len(r.uses) == 0:
	case r.uncommitted:
		count[pipelinedCommit]++
	case r.held && len(r.written) > 0:
		count[heldWrote]++
	case r.held:
		count[turnHeld]++
	case len(r.written) > 0:
		if len(r.layouts) > 1 && r.runs == 1 {
			count[readOutlasted]++
		}
	case r.sealedAt < r.s.w.now:
		count[readOnlyValidated]++
	case len(r.uses) > 1:
		count[readOnlyInSteps]++
	case len(r.shards()) == 1:
	case r.scanned():
		count[scanOneRound]++
	default:
		count[readOnlyOneRound]++
	}
}
