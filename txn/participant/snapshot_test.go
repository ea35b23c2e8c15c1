package participant

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"math/rand"
	"reflect"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/codec"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

// logger generates a log with the commands of several clients.
type logger struct {
	rng      *rand.Rand
	source   *State
	seqs     [4]uint64
	sessions [4]wire.Op
	open     []txn.ID // what may be prepared
	ended    []txn.ID // what may have committed
}

func (l *logger) entry(op wire.Op) (commands [][]byte) {
	if op <= wire.Op(len(l.seqs)) {
		return [][]byte{l.openSession(int(op-1), op)}
	}
	if l.rng.Intn(40) == 0 {
		client := l.rng.Intn(len(l.seqs))
		s := l.source.sessions[txn.ClientID(client+1)]
		expire := Encode(wire.KindExpire, enc(&twopc.Expire{Client: s.client, Session: s.op, Used: s.lastUsed}))
		return [][]byte{expire, l.openSession(client, op)}
	}
	for range 1 + l.rng.Intn(3) {
		commands = append(commands, l.command(op))
	}
	return commands
}

func (l *logger) openSession(client int, op wire.Op) []byte {
	l.sessions[client] = op
	l.seqs[client]++
	return Encode(wire.KindOpenSession, enc(&txn.OpenSession{Client: txn.ClientID(client + 1), First: l.seqs[client]}))
}

func (l *logger) command(op wire.Op) []byte {
	client := l.rng.Intn(len(l.seqs))
	l.seqs[client]++
	seq := l.seqs[client]
	id, session := txn.ID{Client: txn.ClientID(client + 1), Seq: seq}, l.sessions[client]
	mark := seq - min(seq, uint64(l.rng.Intn(12)))
	switch work := l.work(op); l.rng.Intn(12) {
	case 0, 1:
		l.open = append(l.open, id)
		members := []twopc.Member{{Shard: 0, Session: session}, {Shard: 5, Session: 9}}
		return Encode(wire.KindPrepare, enc(&twopc.Prepare{ID: id, LowWater: mark, Members: members, Work: work, Secrets: hashes}))
	case 2, 3, 4:
		if len(l.open) > 0 {
			return l.end(l.take(&l.open))
		}
		return Encode(wire.KindResolve, enc(&twopc.Resolve{ID: id, Session: session}))
	case 5:
		if len(l.ended) > 0 {
			return Encode(wire.KindForget, enc(&twopc.Forget{ID: l.take(&l.ended)}))
		}
		return Encode(wire.KindLevel, enc(&twopc.Level{To: wire.Level(l.rng.Intn(4))}))
	case 6:
		return Encode(wire.KindCollect, enc(&twopc.Collect{Below: l.source.clock - txn.Timestamp(l.rng.Intn(1<<20))}))
	default:
		return Encode(wire.KindSubmit, enc(&txn.Submit{ID: id, Session: session, LowWater: mark, Work: work}))
	}
}

// take removes a random ID from a list.
func (l *logger) take(ids *[]txn.ID) txn.ID {
	i := l.rng.Intn(len(*ids))
	id := (*ids)[i]
	*ids = slices.Delete(*ids, i, i+1)
	return id
}

// end gives a transaction its outcome.
func (l *logger) end(id txn.ID) []byte {
	time := txn.Timestamp(l.rng.Intn(1 << 20))
	switch l.rng.Intn(4) {
	case 0:
		return Encode(wire.KindAbort, enc(&twopc.Abort{ID: id, Because: 5, Secret: ours.abort}))
	case 1:
		return Encode(wire.KindSettle, enc(&twopc.Settle{ID: id, Commit: l.rng.Intn(2) == 0, Time: time, Because: 5}))
	}
	l.ended = append(l.ended, id)
	return Encode(wire.KindCommit, enc(&twopc.Commit{ID: id, Time: time, Secret: ours.commit}))
}

func (l *logger) work(op wire.Op) (w txn.Work) {
	for range 1 + l.rng.Intn(3) {
		key := fmt.Appendf(nil, "key-%02d", l.rng.Intn(30))
		if l.rng.Intn(3) == 0 {
			w.Reads = append(w.Reads, txn.Read{Key: key, At: txn.After(op - 1)})
		}
		value := bytes.Repeat([]byte{byte(op)}, l.rng.Intn(300))
		w.Writes = append(w.Writes, txn.Write{Key: key, Value: value, Delete: l.rng.Intn(5) == 0})
	}
	return w
}

// copyOf copies a snapshot in pieces of random sizes. Some pieces are requested again.
func copyOf(t failer, rng *rand.Rand, n *Snapshot, to *State) *Staging {
	t.Helper()
	g, cursor := to.Stage(), []byte(nil)
	for {
		data, next, last, err := n.Piece(cursor, 1+rng.Intn(1500))
		if err != nil {
			t.Fatalf("%v", err)
		}
		if rng.Intn(4) == 0 {
			continue // lost
		}
		if err := g.Add(data); err != nil {
			t.Fatalf("%v", err)
		}
		if last {
			if err := g.Complete(); err != nil {
				t.Fatalf("%v", err)
			}
			return g
		}
		cursor = next
	}
}

// A restored state is the state of the source when the snapshot was taken, whatever the source did
// since. Both continue in the same way.
func TestASnapshotIsTheCompleteState(t *testing.T) {
	for seed := range int64(40) {
		wholeState(t, seed)
	}
}

func wholeState(t failer, seed int64) {
	rng := rand.New(rand.NewSource(seed))
	source, late := newState(), newState()
	l := &logger{rng: rng, source: source}
	var entries [][][]byte
	apply := func(p *State) {
		op := p.Applied() + 1
		if int(op) > len(entries) {
			entries = append(entries, l.entry(op))
		}
		p.Apply(op, txn.Timestamp(10*op), entries[op-1], nil)
	}
	for range 20 + rng.Intn(400) {
		apply(source)
		if rng.Intn(50) == 0 {
			source.Snapshot() // one that nobody asks for
		}
	}
	snapshot, hash, at := source.Snapshot(), source.Hash(), source.Applied()
	prepared, orphans := source.Prepared(), source.orphans.Items()
	for range rng.Intn(200) {
		apply(source)
	}
	for range rng.Intn(20) {
		apply(late)
	}
	late.Restore(copyOf(t, rng, snapshot, late))
	if late.Hash() != hash || late.Applied() != at || snapshot.Op() != at {
		t.Fatalf("seed %d: the snapshot of op %d has hash %x, adopted %x of op %d", seed, at, hash, late.Hash(), late.Applied())
	}
	if !slices.Equal(late.Prepared(), prepared) || !slices.Equal(late.orphans.Items(), orphans) {
		t.Fatalf("seed %d: prepared %v, adopted %v; orphans %v, adopted %v", seed, prepared, late.Prepared(), orphans, late.orphans.Items())
	}
	for late.Applied() < source.Applied() {
		apply(late)
	}
	for range 150 {
		apply(source)
		apply(late)
		if source.Hash() != late.Hash() {
			t.Fatalf("seed %d: after op %d the copy differs", seed, source.Applied())
		}
	}
	if a, b := source.Stats(), late.Stats(); a != b {
		t.Fatalf("seed %d: %+v and %+v", seed, a, b)
	}
}

// A prepared transaction keeps its locks in a snapshot, and its outcome can be applied.
func TestSnapshotsKeepLocks(t *testing.T) {
	o := newOne(t)
	o.want(o.status(wire.KindPrepare, prepare(1, join(o.saw("r"), o.scanned("s", "t"), writes("w")))), txn.StatusYes, "prepare")
	follower := newState()
	g := copyOf(t, rand.New(rand.NewSource(1)), o.Snapshot(), follower)
	follower.Restore(g)
	n := &one{t: t, State: follower}
	for i, w := range []txn.Work{writes("r"), writes("s1"), writes("w"), n.saw("w")} {
		n.log(Encode(wire.KindSubmit, submit(uint64(10+i), w)))
		if r := n.find(tid(uint64(10 + i))); r == nil || r.status != txn.StatusNo {
			t.Errorf("work %d passed the locks of a prepared transaction: %+v", i, r)
		}
	}
	n.want(n.status(wire.KindCommit, commit(1)), txn.StatusCommitted, "commit")
	if !n.has("w") {
		t.Error("the write of the prepared transaction is not there")
	}
}

// Items longer than a piece are split, and every cursor in between is valid.
func TestSnapshotsSplitLongItems(t *testing.T) {
	o := newOne(t)
	long := txn.Work{Writes: []txn.Write{{Key: []byte("k"), Value: bytes.Repeat([]byte("v"), txn.BasicValueBytes)}}}
	o.want(o.status(wire.KindSubmit, submit(1, long)), txn.StatusCommitted, "submit")
	snapshot, to := o.Snapshot(), newState()
	whole, _, last, err := snapshot.Piece(nil, 1<<30)
	if err != nil || !last || len(whole) < txn.BasicValueBytes {
		t.Fatalf("%d bytes, last %v, %v", len(whole), last, err)
	}
	whole = bytes.Clone(whole)
	for _, budget := range []int{1, 7, 1000, len(whole) - 1, len(whole)} {
		var got, cursor []byte
		for last := false; !last; {
			var data []byte
			if data, cursor, last, err = snapshot.Piece(cursor, budget); err != nil || len(data) > budget {
				t.Fatalf("a piece of %d for %d: %v", len(data), budget, err)
			}
			got = append(got, data...)
			if budget == 1 && len(got) > 2000 {
				got = append(got, whole[len(got):]...)
				break
			}
		}
		if !bytes.Equal(got, whole) {
			t.Fatalf("pieces of %d make another stream", budget)
		}
	}
	to.Restore(copyOf(t, rand.New(rand.NewSource(1)), snapshot, to))
	if to.Hash() != o.Hash() {
		t.Error("another state")
	}
}

// Two receivers take turns, each in another long value. Neither value is encoded again.
func TestReceiversOfLongItemsTakeTurns(t *testing.T) {
	p, keys := newState(), []string{"a", "b"}
	var cursors [2][]byte
	for i, key := range keys {
		p.store.Put([]byte(key), bytes.Repeat([]byte(key), 1<<20), txn.Position{Op: 1, Index: uint32(i)}, 1)
		cursors[i] = wire.AppendValue(nil, &snapshotCursor{Section: sectionVersions, Key: []byte(key)})
	}
	snapshot, encodings := p.Snapshot(), map[*byte]bool{}
	for turn := range 20 {
		data, next, _, err := snapshot.Piece(cursors[turn%2], 1000)
		if err != nil || data[999] != keys[turn%2][0] {
			t.Fatalf("turn %d: %q, %v", turn, data, err)
		}
		cursors[turn%2], encodings[&snapshot.cut[0].body[0]] = next, true
	}
	if len(encodings) != 2 {
		t.Errorf("two values were encoded %d times", len(encodings))
	}
}

// The cost of a piece depends on its size and not on the size of the shard.
func TestPieceCostsItself(t *testing.T) {
	cost := func(keys int) float64 {
		p := newState()
		for i := range keys {
			p.store.Put(fmt.Appendf(nil, "key-%08d", i), []byte("value"), txn.Position{Op: 1, Index: uint32(i)}, 1)
		}
		snapshot := p.Snapshot()
		cursor := wire.AppendValue(nil, &snapshotCursor{Section: sectionVersions, Key: fmt.Appendf(nil, "key-%08d", keys/2)})
		return testing.AllocsPerRun(20, func() {
			if data, _, last, err := snapshot.Piece(cursor, 1300); err != nil || last || len(data) != 1300 {
				t.Fatalf("%d bytes, last %v, %v", len(data), last, err)
			}
		})
	}
	if few, many := cost(500), cost(200_000); many > 2*few {
		t.Errorf("a piece of a snapshot of 500 keys takes %v allocations, of 200,000 keys %v", few, many)
	}
}

func TestStagingRefusesBadSnapshots(t *testing.T) {
	o := newOne(t)
	o.do(wire.KindSubmit, submit(1, writes("a", "b")))
	o.do(wire.KindPrepare, prepare(2, writes("c")))
	whole, _, _, _ := o.Snapshot().Piece(nil, 1<<20)
	take := func(b []byte) error {
		g := newState().Stage()
		if err := g.Add(b); err != nil {
			return err
		}
		return g.Complete()
	}
	if err := take(whole); err != nil {
		t.Fatal(err)
	}
	for cut := range whole {
		if err := take(whole[:cut]); !errors.Is(err, ErrSnapshot) {
			t.Fatalf("the first %d bytes pass: %v", cut, err)
		}
	}
	for i := range whole {
		bad := bytes.Clone(whole)
		bad[i] ^= 0x15
		if err := take(bad); err != nil && !errors.Is(err, ErrSnapshot) {
			t.Fatalf("byte %d: %v", i, err)
		}
	}
	for name, b := range map[string][]byte{
		"twice":        append(bytes.Clone(whole), whole...),
		"a huge item":  {0xff, 0xff, 0xff, 0xff, 0x7f},
		"no item":      {0},
		"unknown kind": {1, 99},
	} {
		if err := take(b); !errors.Is(err, ErrSnapshot) {
			t.Errorf("%s: %v", name, err)
		}
	}
	for _, cursor := range [][]byte{{1}, wire.AppendValue(nil, &snapshotCursor{Section: 9})} {
		if _, _, _, err := o.Snapshot().Piece(cursor, 100); !errors.Is(err, ErrSnapshot) {
			t.Errorf("cursor %x: %v", cursor, err)
		}
	}
}

// If you add a field to the replicated state, decide whether snapshots contain it, and add it to
// this list.
func TestEveryFieldOfTheStateIsInASnapshot(t *testing.T) {
	for _, c := range []struct {
		of     reflect.Type
		fields []string
	}{
		{reflect.TypeFor[Reader](), []string{"decoder", "shard", "generation", "store", "history", "locks", "sessions", "sessionOrder", "quota", "deleteSessions", "records", "users", "own", "gate", "applied", "level", "clock", "proposed", "undated", "steps", "orphans", "recent", "endings", "unproven", "digest", "snapshots", "pool", "unreadable", "alarms", "counts", "results"}},
		{reflect.TypeFor[session](), []string{"client", "credential", "first", "op", "lowWater", "stated", "unfinished", "lastUsed", "quotaKey", "records", "copied"}},
		{reflect.TypeFor[record](), []string{"id", "hash", "status", "time", "key", "failure", "sums", "denial", "prepare", "members", "secrets", "frozen", "standing"}},
	} {
		var got []string
		for f := range c.of.Fields() {
			got = append(got, f.Name)
		}
		if !slices.Equal(got, c.fields) {
			t.Errorf("%v has the fields %v, a snapshot knows %v", c.of, got, c.fields)
		}
	}
}

func FuzzStaging(f *testing.F) {
	p := newState()
	p.store.Put([]byte("k"), []byte("v"), txn.Position{Op: 1}, 1)
	whole, _, _, _ := p.Snapshot().Piece(nil, 1<<20)
	f.Add(whole)
	f.Fuzz(func(t *testing.T, b []byte) {
		g := newState().Stage()
		_, err := ReadUndecided(bytes.NewReader(b))
		if g.Add(b) == nil && g.Complete() == nil {
			if err != nil {
				t.Errorf("a backup cannot read a valid snapshot: %v", err)
			}
			newState().Restore(g)
		}
	})
}

// Versions are encoded without reflection, in the same bytes as all other items. So replicas of all
// versions understand them.
func TestVersionsAreEncodedLikeOtherItems(t *testing.T) {
	for _, v := range []snapshotVersion{
		{},
		{Key: []byte("k"), Op: 1, Index: 2, Time: 3, Value: []byte("v")},
		{Key: []byte("k"), Op: math.MaxUint64, Index: math.MaxUint32, Time: -1, Deleted: true},
		{Key: make([]byte, 300), Op: 1 << 40, Index: 1 << 20, Time: math.MaxInt64, Value: make([]byte, 70_000)},
		{Key: []byte("k"), Value: []byte{}},
	} {
		want := wire.AppendValue(nil, &v)
		if got := v.fields(codec.To(nil)); !bytes.Equal(got, want) {
			t.Errorf("%.80x, not %.80x", got, want)
		}
		var back snapshotVersion
		var d wire.Decoder
		d.Reset(want)
		back.fields(codec.From(&d))
		if err := d.Finish(); err != nil || !reflect.DeepEqual(back, v) {
			t.Errorf("%.80x is decoded differently: %v", want, err)
		}
	}
}
