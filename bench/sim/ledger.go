package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/bench/check/programs"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// Situations of the ledger.
const (
	writeLost = "acknowledged write in one shard that a power cut took"
	wholeLost = "acknowledged transaction over several shards that a power cut took as a whole"
	wholeKept = "transaction over several shards that survived a power cut in its last moment"
)

const receiptPrefix = "w"

// ledger finds out what power losses have left of each transaction. In every shard in which a
// transaction writes, it also writes a receipt: a key that nobody else uses. The receipts that are
// there in the end show the true outcome, whatever the client was told.
type ledger struct {
	s       *simulation
	entries []*entry
	keys    int
	// moments are the last moments of the replicas that have lost power, by shard.
	moments [][]moment
}

// entry is a transaction with writes, as its client saw it.
type entry struct {
	start, end wire.Time
	outcome    check.Outcome
	writes     []txn.Write // the receipts
	// shards are those in which it reads or writes.
	shards []wire.ShardID
	// index is its place in the history, or -1.
	index int
}

// moment is the time in which a replica may have acknowledged what a power loss then took from it.
// That is the loss window before the cut, unless its disk had stopped earlier.
type moment struct {
	from, to wire.Time
	// stale is from when on the replica has had a state that was not on its disk.
	stale, cut wire.Time
	// generation is that of the shard at the cut.
	generation wire.Generation
}

// slack allows for the iteration in which a replica notices that its disk lags, and for clocks that
// drift.
const slack = 30 * wire.Millisecond

func newLedger(s *simulation) *ledger {
	return &ledger{s: s, moments: make([][]moment, s.plan().mostShards())}
}

// open adds a transaction that writes in some shards of the bootstrap, and makes up its receipts.
func (l *ledger) open(start wire.Time, shards ...wire.ShardID) *entry {
	e := &entry{start: start, end: check.Never, outcome: check.Unknown, index: -1}
	for _, g := range shards {
		for !slices.Contains(e.shards, g) {
			l.keys++
			if key := strconv.AppendInt([]byte(receiptPrefix), int64(l.keys), 10); wire.ShardID(l.s.c.topology.Map.Of(key)) == g {
				e.shards, e.writes = append(e.shards, g), append(e.writes, txn.Write{Key: key, Value: []byte("x")})
			}
		}
	}
	l.entries = append(l.entries, e)
	return e
}

// openFor adds a transaction that writes some keys. With moves, each has a receipt in its slot.
func (l *ledger) openFor(keys []string) *entry {
	if !l.s.plan().Moves {
		var shards []wire.ShardID
		for _, key := range keys {
			shards = append(shards, l.s.c.shardOf([]byte(key)))
		}
		return l.open(l.s.w.now, shards...)
	}
	e := l.open(l.s.w.now)
	for _, key := range keys {
		l.keys++
		e.writes = append(e.writes, txn.Write{Key: fmt.Appendf(nil, "%s%d{%s}", receiptPrefix, l.keys, key), Value: []byte("x")})
	}
	return e
}

// close records how a run has ended, and its place in the history.
func (e *entry) close(a *attempt, index int) {
	e.end = wire.Time(a.txn.End)
	e.outcome = a.txn.Outcome
	e.shards = a.shards()
	e.index = index
}

func (e *entry) receipts() []txn.Write {
	if e == nil {
		return nil
	}
	return e.writes
}

// put keeps writing to one shard, so that the shard has something to lose while other clients wait
// for shards that are down.
func (l *ledger) put(c *caller, g wire.ShardID) {
	w := l.s.w
	if l.s.stopping {
		return
	}
	c.do(func(ctx context.Context) {
		e := l.open(w.now, g)
		key := string(e.writes[0].Key)
		c.Run(ctx, func(ctx context.Context, r programs.Record) error {
			r.Used(programs.Use{Kind: programs.UseWrite, Keys: []string{key}})
			return c.DB.Put(ctx, key, e.writes[0].Value)
		})
		e.close(c.record.attempt, -1)
	}, func() {
		w.after(w.between(0, 60*wire.Millisecond+l.s.pauses()), func() { l.put(c, g) })
	})
}

// noteCut records what a replica is about to lose.
func (l *ledger) noteCut(s *hosted) {
	now, j := l.s.w.now, &s.journal
	since, window := now, l.s.plan().lossWindow()
	if len(j.waiting) > 0 {
		since = j.waiting[0].at
	}
	m := moment{
		from: min(now.Add(-window), since.Add(-slack)), to: min(now, since.Add(window+slack)), cut: now,
		generation: l.s.c.epochs[s.shard].Generation(),
	}
	if m.stale = m.from; j.replaced() {
		m.stale = min(m.stale, j.usableAt)
	}
	l.moments[s.shard] = append(l.moments[s.shard], m)
}

// exposed reports whether a transaction ran in the last moment of a replica of one of its shards,
// and whether such a shard has then begun a new generation. That is how a shard reports a loss to
// its node and to clients.
func (l *ledger) exposed(e *entry) (exposed, reported bool) {
	for _, g := range e.shards {
		for _, m := range l.moments[g] {
			if e.start <= m.to && e.end >= m.from {
				exposed = true
				reported = reported || l.s.c.epochs[g].Generation() > m.generation
			}
		}
	}
	return exposed, reported
}

// settle compares what the clients were told with the receipts in the stores of a cluster at rest.
// It then puts the true outcomes into the history. So its checkers find a transaction that has
// survived what it has read, as a read of an aborted write.
func (l *ledger) settle() error {
	for _, e := range l.entries {
		there, err := l.judge(e)
		if err != nil {
			return fmt.Errorf("%s: %w", l.describe(e), err)
		}
		if e.index < 0 {
			continue
		}
		t := &l.s.history[e.index]
		if exposed, _ := l.exposed(e); there && (exposed || e.outcome != check.Committed) {
			t.End = int64(l.s.w.now) // recovery or a merge may have given it its place
		}
		if t.Outcome = check.Aborted; there {
			t.Outcome = check.Committed
		}
	}
	if !l.hasCommit() {
		return errors.New("no transaction over several groups has committed")
	}
	l.forgetReads()
	return nil
}

// hasCommit reports whether a transaction over several shards was acknowledged.
func (l *ledger) hasCommit() bool {
	return slices.ContainsFunc(l.entries, func(e *entry) bool { return e.outcome == check.Committed && len(e.shards) > 1 })
}

// judge reports whether a transaction is there, and returns an error if it must not be as it is.
func (l *ledger) judge(e *entry) (there bool, err error) {
	var has, lacks []wire.ShardID
	for _, w := range e.writes {
		g := l.s.c.shardOf(w.Key)
		if _, ok := l.s.c.shards[g][0].engine.Participant().Store().Latest(w.Key); ok {
			has = append(has, g)
		} else {
			lacks = append(lacks, g)
		}
	}
	there = len(has) > 0
	exposed, reported := l.exposed(e)
	switch count := l.s.c.situations; {
	case there && len(lacks) > 0:
		return there, fmt.Errorf("it is split: its writes are in %v, and not in %v", has, lacks)
	case there && e.outcome == check.Aborted:
		return there, fmt.Errorf("it was reported as not applied, and has taken effect")
	case there && len(e.shards) > 1 && reported:
		count[wholeKept]++
	case there || e.outcome != check.Committed:
	case !exposed:
		return there, fmt.Errorf("it is lost, and was not in the loss window of a power cut")
	case !reported:
		return there, fmt.Errorf("it is lost, and none of its groups has begun a new generation")
	case len(e.shards) > 1:
		count[wholeLost]++
	default:
		count[writeLost]++
	}
	return there, nil
}

func (l *ledger) describe(e *entry) string {
	text := fmt.Sprintf("the transaction with the receipt %q in %v, %v from %.3f s to %.3f s", e.writes[0].Key, e.shards, e.outcome,
		float64(e.start)/1e9, float64(min(e.end, l.s.w.now))/1e9)
	if e.index >= 0 {
		text += fmt.Sprintf(", %.200s", fmt.Sprint(l.s.history[e.index].Ops))
	}
	return text
}

// forgetReads takes those transactions out of the checks that wrote nothing, and may have read what
// a power loss then took. A leader with a lease goes on answering after the cut of its followers.
func (l *ledger) forgetReads() {
	for i := range l.s.history {
		t := &l.s.history[i]
		if len(onlyWrites(*t).Ops) > 0 {
			continue
		}
		for _, g := range l.s.attempts[i].shards() {
			if slices.ContainsFunc(l.moments[g], func(m moment) bool {
				return l.s.c.epochs[g].Generation() > m.generation && t.Start <= int64(m.cut.Add(l.s.plan().Lease)) && t.End >= int64(m.stale)
			}) && !l.wrote(i) {
				t.Outcome = check.Aborted
				break
			}
		}
	}
}

// wrote reports whether a transaction of the history has receipts.
func (l *ledger) wrote(index int) bool {
	return slices.ContainsFunc(l.entries, func(e *entry) bool { return e.index == index })
}
