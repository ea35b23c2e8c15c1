package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/bench/check/programs"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// Snapshot reads are not part of the history, because they are serializable and not strictly
// serializable. Their properties are checked at once: the sum of all accounts is correct, a past
// state never changes and is the same for scans and reads, and it contains a transaction's writes
// from its commit time on.

// Situations of snapshot reads.
const (
	pastRead      = "snapshot read"
	pastReread    = "snapshot read, repeated"
	pastScan      = "snapshot scan"
	pastOwn       = "snapshot read at a commit time"
	pastTimestamp = "snapshot read at a time that the shards chose"
	pastTooOld    = "snapshot read of a deleted version"
	pastAbandons  = "snapshot read, cancelled"
)

// proof is a committed transaction and its commit time.
type proof struct {
	time   txn.Timestamp
	writes []check.Op
}

// memory has the results of all snapshot reads.
type memory struct {
	newest txn.Timestamp // the latest known commit
	proof  proof         // of the commit that was reported last
	times  []txn.Timestamp
	seen   map[txn.Timestamp][]check.Value
	// void says that a shard has lost its state, and with it parts of transactions.
	void bool
}

// prove records a commit.
func (m *memory) prove(time txn.Timestamp, writes []check.Op) {
	m.newest = max(m.newest, time)
	m.proof = proof{time, slices.DeleteFunc(writes, func(op check.Op) bool { return op.Kind == check.KindAppend })}
}

// historian is a program that reads the past. Its client makes shards keep the versions of a
// snapshot for 30 s, so it often begins anew.
type historian struct {
	*caller
	// kept is the latest snapshot that the shards have chosen for this process, or nil.
	kept *client.Snapshot
}

func (s *simulation) startHistorian() {
	h := &historian{caller: s.newProgram(s.plan().Clients + historianHost)}
	h.user = 0
	h.begin()
}

// begin makes some reads, and then ends the process.
func (h *historian) begin() {
	s := h.s
	if s.stopping || s.memory.void {
		return
	}
	h.kept = nil
	h.do(func(ctx context.Context) {
		for n := 1 + h.Rand.IntN(16); n > 0 && !s.stopping; n-- {
			h.pause(s.w.between(0, 100*wire.Millisecond))
			if s.memory.newest != 0 && (s.pauses() == 0 || h.Chance(0.2)) {
				h.Timeout = s.patience() / 4
				h.drawImpatience()
				h.Run(ctx, h.recall)
			}
		}
		h.quit(ctx)
	}, h.begin)
}

// recall runs a snapshot read.
func (h *historian) recall(ctx context.Context, _ programs.Record) (err error) {
	switch h.Rand.IntN(5) {
	case 0:
		err = h.recallCommit(ctx, h.s.memory.proof)
	case 1:
		err = h.recallNow(ctx)
	case 2:
		err = h.recallMembers(ctx, h.drawSnapshot())
	default:
		err = h.recallAccounts(ctx, h.drawSnapshot())
	}
	if errors.Is(err, client.ErrTooOld) {
		h.s.c.situations[pastTooOld]++
	} else if err != nil {
		h.s.c.situations[pastAbandons]++
	}
	return err
}

func (h *historian) at(t txn.Timestamp) *client.Snapshot {
	return h.DB.SnapshotAt(time.Unix(0, int64(t)))
}

// drawSnapshot prefers a time next to a move, while its source may have the keys.
func (h *historian) drawSnapshot() *client.Snapshot {
	m, w := &h.s.memory, h.s.w
	layout := extra.Of(h.DB).Layout()
	var moved txn.Timestamp
	for g := range wire.ShardID(layout.Shards()) {
		moved = max(moved, txn.Timestamp(layout.Entry(g).Changed))
	}
	switch {
	case moved > m.newest-txn.Timestamp(h.s.plan().Retention) && h.Chance(0.6):
		return h.at(moved + txn.Timestamp([]wire.Duration{0, 1, -w.between(0, 50*wire.Millisecond)}[h.Rand.IntN(3)]))
	case h.kept != nil && h.Chance(0.4):
		return h.kept
	case len(m.times) > 0 && h.Chance(0.3):
		return h.at(m.times[h.Rand.IntN(len(m.times))])
	}
	back := []wire.Duration{0, 20 * wire.Millisecond, wire.Second}[h.Rand.IntN(3)]
	return h.at(m.newest - txn.Timestamp(w.between(0, back)))
}

// read reads keys. It returns no values if they cannot be checked.
func (h *historian) read(ctx context.Context, past *client.Snapshot, keys []string) ([]check.Value, error) {
	raw, err := past.GetAll(ctx, keys...)
	values := programs.ValuesOf(raw)
	h.record.Used(programs.Use{Kind: programs.UseRead, Keys: keys, Values: values, Answered: err == nil})
	if err != nil || h.s.memory.void {
		return nil, err
	}
	if extra.Of(h.DB).Layout().ChangedSince(past.Time().UnixNano()) {
		h.s.c.situations[pastAcrossMove]++
	}
	return values, nil
}

// recallAccounts reads all accounts.
func (h *historian) recallAccounts(ctx context.Context, past *client.Snapshot) error {
	values, err := h.read(ctx, past, h.s.plan().accounts())
	if values == nil {
		return err
	}
	m, at := &h.s.memory, timestampOf(past.Time())
	h.CheckTotal(fmt.Sprint("a snapshot at ", at), values)
	switch before, again := m.seen[at]; {
	case !again:
		m.times = append(m.times, at)
		m.seen[at] = values
		h.s.c.situations[pastRead]++
	case !slices.Equal(before, values):
		h.Violation("a snapshot read at %d returned %v, and %v before", at, values, before)
	default:
		h.s.c.situations[pastReread]++
	}
	return nil
}

// recallNow reads all accounts at a time that the shards choose. It is later than every commit that
// was reported to a client.
func (h *historian) recallNow(ctx context.Context) error {
	before := h.s.memory.newest
	now, err := h.DB.Snapshot(ctx)
	if err != nil || h.s.memory.void {
		return err
	}
	if at := timestampOf(now.Time()); at <= before {
		h.Violation("a snapshot at %d is older than a commit at %d", at, before)
	}
	h.s.c.situations[pastTimestamp]++
	h.kept = now
	return h.recallAccounts(ctx, now)
}

// recallCommit reads the writes of a transaction at the time of its commit.
func (h *historian) recallCommit(ctx context.Context, p proof) error {
	var keys []string
	for _, op := range p.writes {
		keys = append(keys, op.Key)
	}
	values, err := h.read(ctx, h.at(p.time), keys)
	for i, v := range values {
		if op := p.writes[i]; v != op.Value {
			h.Violation("%q = %v was committed at %d, and is %v there", op.Key, op.Value, p.time, v)
		}
		h.s.c.situations[pastOwn]++
	}
	return err
}

// recallMembers scans the sets, and compares that with a read.
func (h *historian) recallMembers(ctx context.Context, past *client.Snapshot) error {
	scan := client.ScanOptions{Prefix: h.Keys.Key(programs.Set), Reverse: h.Chance(0.5)}
	h.record.Used(programs.Use{Kind: programs.UseScan, Prefix: scan.Prefix})
	found := map[string]check.Value{}
	for pair, err := range past.Scan(ctx, scan) {
		if err != nil {
			return err
		}
		if _, twice := found[pair.Key]; twice {
			h.Violation("a scan returned %q twice", pair.Key)
		}
		found[pair.Key] = programs.ValueOf(pair.Value)
	}
	var keys []string
	for set := range h.Keys.Sets {
		keys = append(keys, h.Keys.Below(programs.Set, set, h.Keys.Members)...)
	}
	values, err := h.read(ctx, past, keys)
	for i, v := range values {
		if v != found[keys[i]] {
			h.Violation("at %d a scan returned %q = %v, and a read %v", past.Time().UnixNano(), keys[i], found[keys[i]], v)
		}
	}
	h.s.c.situations[pastScan] += min(1, len(values))
	return err
}
