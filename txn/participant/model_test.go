package participant

import (
	"bytes"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/topology"
	"github.com/anodekv/anode/txn/twopc"
	"pgregory.net/rapid"
)

// serial is the simplest model of a shard: a list of all writes, and the answer that each
// transaction got. It has no trees, locks, counts or digests.
type serial struct {
	writes []wrote
	told   map[uint64]*told
	mark   uint64
}

type wrote struct {
	at      txn.Position
	key     string
	deleted bool
}

type told struct {
	command []byte // nil for a refusal
	work    txn.Work
	status  txn.Status
	// orphan means that the transaction committed after the client had reported it as settled.
	// Other participants may still ask for its outcome.
	orphan bool
	// shown is the secret of the abort that caused a refusal. The refusal applies only to the
	// transaction with this secret.
	shown twopc.Secret
}

// others reports whether this is a refusal for another transaction with the same ID.
func (t *told) others(prepare bool) bool {
	return t.shown != twopc.Secret{} && (!prepare || t.shown != ours.abort)
}

func (s *serial) last(key string) (w wrote, ok bool) {
	for _, x := range s.writes {
		if x.key == key {
			w, ok = x, true
		}
	}
	return w, ok
}

// current reports whether all reads would return the same again.
func (s *serial) current(w *txn.Work) bool {
	for _, r := range w.Reads {
		last, ok := s.last(string(r.Key))
		there := ok && !last.deleted
		if r.Found != there || r.Found && last.at != r.At || !r.Found && ok && last.at.Compare(r.At) > 0 {
			return false
		}
	}
	for _, r := range w.Ranges {
		for _, x := range s.writes {
			if r.Covers([]byte(x.key)) && x.at.Compare(r.At) > 0 {
				return false
			}
		}
	}
	return true
}

// free reports whether the work conflicts with no prepared transaction.
func (s *serial) free(w *txn.Work) bool {
	for _, t := range s.told {
		if t.status == txn.StatusYes && (meets(w, &t.work) || meets(&t.work, w)) {
			return false
		}
	}
	return true
}

// meets reports whether a writes what b reads, scans or writes.
func meets(a, b *txn.Work) bool {
	for _, w := range a.Writes {
		for _, r := range b.Reads {
			if bytes.Equal(w.Key, r.Key) {
				return true
			}
		}
		for _, r := range b.Ranges {
			if r.Covers(w.Key) {
				return true
			}
		}
		for _, x := range b.Writes {
			if bytes.Equal(w.Key, x.Key) {
				return true
			}
		}
	}
	return false
}

func (s *serial) put(at txn.Position, w *txn.Work) {
	for _, x := range w.Writes {
		s.writes = append(s.writes, wrote{at, string(x.Key), x.Delete})
	}
}

func (s *serial) raise(mark uint64) {
	s.mark = max(s.mark, mark)
	for seq, t := range s.told {
		if seq < s.mark && t.status != txn.StatusYes && !t.orphan {
			delete(s.told, seq)
		}
	}
}

// begin applies a Submit (yes is StatusCommitted) or a Prepare (StatusYes).
func (s *serial) begin(b []byte, seq, mark uint64, w txn.Work, yes txn.Status, at txn.Position) txn.Status {
	if t := s.told[seq]; t != nil && t.others(yes == txn.StatusYes) {
		delete(s.told, seq)
	} else if t != nil {
		if t.status != txn.StatusRefused && !bytes.Equal(t.command, b) {
			return txn.StatusMismatch
		}
		return t.status
	}
	if s.raise(mark); seq < s.mark {
		return txn.StatusNone
	}
	t := &told{command: b, work: w, status: txn.StatusNo}
	if s.current(&w) && s.free(&w) {
		t.status = yes
		if yes == txn.StatusCommitted {
			s.put(at, &w)
		}
	}
	s.told[seq] = t
	return t.status
}

// end applies an outcome or a question. It returns 0 if it contradicts the record.
func (s *serial) end(c Command, kind wire.Kind, seq uint64, at txn.Position) txn.Status {
	t := s.told[seq]
	switch {
	case kind == wire.KindForget:
		if t != nil && t.orphan {
			delete(s.told, seq)
		}
		return txn.StatusNone
	case t == nil && (seq < s.mark || kind == wire.KindSettle):
		return txn.StatusNone
	case t == nil && kind == wire.KindCommit:
		return 0
	case t == nil:
		s.told[seq] = &told{status: txn.StatusRefused}
		if a, ok := c.(*Abort); ok {
			s.told[seq].shown = a.Message.Secret
		}
		return txn.StatusRefused
	case kind == wire.KindResolve && t.status == txn.StatusRefused:
		t.shown = twopc.Secret{} // whoever asks is told that nothing with this ID will be prepared
		return t.status
	case kind == wire.KindResolve:
		return t.status
	case t.status == txn.StatusYes && forged(c):
		return 0
	case t.status == txn.StatusYes && kind == wire.KindCommit:
		s.put(at, &t.work)
		t.status, t.orphan = txn.StatusCommitted, seq < s.mark
	case t.status != txn.StatusYes && kind == wire.KindSettle:
		return t.status
	case t.status == txn.StatusYes:
		t.status = txn.StatusAborted
	case kind == wire.KindAbort && t.status != txn.StatusCommitted:
		return txn.StatusAborted
	}
	status := t.status
	s.raise(s.mark)
	return status
}

// forged reports whether an outcome does not show the secret of the transactions of these tests.
func forged(c Command) bool {
	switch c := c.(type) {
	case *Commit:
		return c.Message.Secret != ours.commit
	case *Abort:
		return c.Message.Secret != ours.abort
	}
	return false
}

// someWork generates what a client may have read at some op, and what it writes.
func someWork(t *rapid.T, m *State) (w txn.Work) {
	key := rapid.Custom(func(t *rapid.T) []byte { return []byte{byte(rapid.IntRange('a', 'e').Draw(t, "key"))} })
	seen := wire.Op(rapid.IntRange(int(max(m.applied, 4)-4), int(m.applied)).Draw(t, "seen"))
	for _, k := range rapid.SliceOfN(key, 0, 2).Draw(t, "reads") {
		r := txn.Read{Key: k, At: txn.After(seen)}
		if v, ok := m.store.At(k, txn.After(seen)); ok && !v.Deleted {
			r.Found, r.At = true, v.At
		}
		w.Reads = append(w.Reads, r)
	}
	if rapid.IntRange(0, 3).Draw(t, "scan") == 0 {
		r := txn.Range{Start: key.Draw(t, "start"), At: txn.After(seen)}
		if rapid.Bool().Draw(t, "bounded") {
			r.End = key.Draw(t, "end")
		}
		w.Ranges = append(w.Ranges, r)
	}
	for _, k := range rapid.SliceOfN(key, 1, 2).Draw(t, "writes") {
		w.Writes = append(w.Writes, txn.Write{Key: k, Value: []byte("v"), Delete: rapid.Bool().Draw(t, "delete")})
	}
	return w
}

// someCommand generates a command, which may be a retransmission.
func someCommand(t *rapid.T, m *State, before [][]byte) []byte {
	if len(before) > 0 && rapid.IntRange(0, 5).Draw(t, "again") == 0 {
		return rapid.SampledFrom(before).Draw(t, "which")
	}
	low := max(m.sessions[me].lowWater, 1)
	seq := uint64(rapid.IntRange(int(max(low, 3)-2), int(low)+6).Draw(t, "seq"))
	mark := uint64(rapid.IntRange(0, int(min(seq, low+1))).Draw(t, "mark"))
	switch rapid.IntRange(0, 8).Draw(t, "kind") {
	case 0, 1:
		return Encode(wire.KindSubmit, enc(&txn.Submit{ID: tid(seq), Session: 1, LowWater: mark, Work: someWork(t, m)}))
	case 2, 3:
		return Encode(wire.KindPrepare, enc(&twopc.Prepare{ID: tid(seq), LowWater: mark, Members: []twopc.Member{{Shard: 0, Session: 1}, {Shard: 5, Session: 2}}, Work: someWork(t, m), Secrets: hashes}))
	case 4:
		secret := rapid.SampledFrom([]twopc.Secret{ours.commit, ours.commit, ours.abort}).Draw(t, "secret")
		return Encode(wire.KindCommit, enc(&twopc.Commit{ID: tid(seq), Secret: secret}))
	case 5:
		secret := rapid.SampledFrom([]twopc.Secret{ours.abort, {9}}).Draw(t, "secret")
		return Encode(wire.KindAbort, enc(&twopc.Abort{ID: tid(seq), Because: 5, Secret: secret}))
	case 6:
		return Encode(wire.KindSettle, enc(&twopc.Settle{ID: tid(seq), Because: 5}))
	case 7:
		return Encode(wire.KindForget, enc(&twopc.Forget{ID: tid(seq)}))
	}
	return Encode(wire.KindResolve, resolve(seq))
}

// TestAgainstTheSerialModel applies random commands, also stale, retransmitted and contradictory
// ones, and compares every answer and every key with the model.
func TestAgainstTheSerialModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		o := &one{t: t, State: newState()}
		o.log(Encode(wire.KindOpenSession, enc(&txn.OpenSession{Client: me, First: 1})))
		model := serial{told: map[uint64]*told{}, mark: 1}
		var before [][]byte
		for range rapid.IntRange(1, 40).Draw(t, "ops") {
			o.applied++
			for i := range rapid.IntRange(1, 3).Draw(t, "batch") {
				b := someCommand(t, o.State, before)
				before = append(before, b)
				at := txn.Position{Op: o.applied, Index: uint32(i)}
				c, bad := o.decoder.Decode(b)
				if bad != nil {
					t.Fatal(bad.Detail)
				}
				kind := wire.Kind(b[0])
				got, want := o.apply(c, kind, at, o.tick(0)).Status, model.step(b, c, at)
				if objection := want == 0; !objection && got != want {
					t.Fatalf("%v of %v at %v: %v, want %v", kind, c.ID(), at, got, want)
				}
			}
			o.compare(t, &model)
		}
	})
}

func (s *serial) step(b []byte, c Command, at txn.Position) txn.Status {
	seq := c.ID().Seq
	switch c := c.(type) {
	case *Submit:
		return s.begin(b, seq, c.LowWater(), *c.Work(), txn.StatusCommitted, at)
	case *Prepare:
		return s.begin(b, seq, c.LowWater(), *c.Work(), txn.StatusYes, at)
	}
	return s.end(c, wire.Kind(b[0]), seq, at)
}

func (o *one) compare(t *rapid.T, model *serial) {
	o.checkSums()
	for k := 'a'; k <= 'e'; k++ {
		v, ok := o.store.Latest([]byte(string(k)))
		w, known := model.last(string(k))
		if ok != known || v.At != w.at || v.Deleted != w.deleted {
			t.Fatalf("%c: %+v %v, want %+v %v", k, v, ok, w, known)
		}
	}
	if o.records != len(model.told) {
		t.Fatalf("%d records, want %d", o.records, len(model.told))
	}
}

// TestAnyBytesInTheLog applies commands that no correct leader proposes. They must change only the
// clock, and have the same effect on every replica.
func TestAnyBytesInTheLog(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		cfg := Config{Shard: 1, Map: topology.NewMap(3)}
		a, b := New(cfg), New(cfg)
		for op := range rapid.IntRange(1, 10).Draw(t, "ops") {
			var batch [][]byte
			for range rapid.IntRange(0, 3).Draw(t, "batch") {
				batch = append(batch, mangled(t))
			}
			a.Apply(wire.Op(op+1), 5, batch, nil)
			b.Apply(wire.Op(op+1), 5, batch, nil)
			if a.Hash() != b.Hash() {
				t.Fatal("replicas differ")
			}
		}
	})
}

// mangled generates a valid command, and changes one byte or truncates it.
func mangled(t *rapid.T) []byte {
	b := rapid.SampledFrom([][]byte{
		Encode(wire.KindOpenSession, enc(&txn.OpenSession{Client: me, First: 1})),
		Encode(wire.KindSubmit, submit(1, writes("a", "b"))),
		Encode(wire.KindPrepare, prepare(1, writes("a"))),
		Encode(wire.KindCommit, commit(1)), Encode(wire.KindAbort, abort(1)), Encode(wire.KindResolve, resolve(1)),
	}).Draw(t, "command")
	b = bytes.Clone(b[:rapid.IntRange(0, len(b)).Draw(t, "length")])
	if len(b) > 0 {
		b[rapid.IntRange(0, len(b)-1).Draw(t, "where")] = rapid.Byte().Draw(t, "byte")
	}
	return b
}

func FuzzApply(f *testing.F) {
	for i, b := range [][]byte{submit(1, writes("a")), prepare(1, writes("a")), commit(1), abort(1), resolve(1)} {
		f.Add(Encode(wire.KindSubmit+wire.Kind(i), b))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		cfg := Config{Map: topology.NewMap(1)}
		p, q := New(cfg), New(cfg)
		open := Encode(wire.KindOpenSession, enc(&txn.OpenSession{Client: me, First: 1}))
		p.Apply(1, 1, [][]byte{open, b, b}, nil)
		q.Apply(1, 1, [][]byte{open, b, b}, nil)
		if p.Hash() != q.Hash() {
			t.Fatal("two replicas differ")
		}
		if p.records > 1 {
			t.Fatalf("one command left %d records", p.records)
		}
	})
}
