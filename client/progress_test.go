package client_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/internal/testutil/mutant"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/turn"
	"github.com/anodekv/anode/txn/twopc"
)

// scene has a client, and a rival whose writes outdate its reads.
type scene struct {
	*fake
	ctx       context.Context
	db, rival *client.Client
	runs      int
}

func expect(ok bool, what ...any) {
	if !ok {
		panic(fmt.Sprintln(what...))
	}
}

// set lets the rival write the number of the attempt.
func (s *scene) set(ctx context.Context, keys ...string) {
	for _, key := range keys {
		expect(s.rival.Put(ctx, key, fmt.Append(nil, s.runs)) == nil, "no put")
	}
}

// update runs a function until it ends, for 8 attempts at most.
func (s *scene) update(fn function) error {
	s.runs = 0
	return s.db.Update(s.ctx, func(ctx context.Context, tx *client.Txn) error { s.runs++; return fn(ctx, tx) }, client.Attempts(8))
}

// requests records the reads with a purpose that reach a shard.
func (s *scene) requests(g int, purpose turn.Purpose) (all func() []txn.ReadRequest) {
	var seen []txn.ReadRequest
	s.on(g, func(g *fakeShard) {
		g.watch = func(fr wire.Frame) {
			var r txn.ReadRequest
			if fr.Kind == wire.KindRead && txn.ReadRequestBody.Decode(fr.Body, &r) == nil && r.Purpose == purpose {
				seen = append(seen, r)
			}
		}
	})
	return func() (all []txn.ReadRequest) {
		s.on(g, func(*fakeShard) { all = slices.Clone(seen) })
		return all
	}
}

func valuesOf(ctx context.Context, tx *client.Txn, keys ...string) string {
	values, err := tx.GetAll(ctx, keys...)
	expect(err == nil, err)
	return string(bytes.Join(values, []byte(" ")))
}

func keysOf(ctx context.Context, tx *client.Txn, prefix string) (n int) {
	for _, err := range tx.Scan(ctx, client.ScanOptions{Prefix: prefix}) {
		expect(err == nil, err)
		n++
	}
	return n
}

// atLockedTimestamp loses two attempts, calls third in the one that holds {t}a, and returns the
// attempts.
func (s *scene) atLockedTimestamp(third func(context.Context, *client.Txn)) int {
	err := s.update(func(ctx context.Context, tx *client.Txn) error {
		if valuesOf(ctx, tx, "{t}a"); s.runs <= 3 {
			s.set(ctx, "{t}a")
		}
		if s.runs == 3 {
			third(ctx, tx)
		}
		return nil
	})
	expect(err == nil, err)
	return s.runs
}

var errOwn = errors.New("the books do not balance")

var scenes = []struct {
	name, mutants string
	play          func(*scene)
}{
	{"a long reader ends in its second run", "reader-never-holds", func(s *scene) {
		fillKeys(s.t, s.db, "k", 1000)
		n, held := 0, false
		err := s.update(func(ctx context.Context, tx *client.Txn) error {
			n, held = keysOf(ctx, tx, "k"), extra.Of(tx).AtLockedSnapshot()
			s.set(ctx, fmt.Sprint("k", s.runs))
			return nil
		})
		expect(err == nil && s.runs == 2 && n == 1001 && held, err, s.runs, n, held)
	}},
	{"a reader ends although it reads other keys in each run", "hold-never-widens", func(s *scene) {
		err := s.update(func(ctx context.Context, tx *client.Txn) error {
			key := strings.Repeat("x/", 9-s.runs)
			valuesOf(ctx, tx, key)
			s.set(ctx, key)
			return nil
		})
		expect(err == nil && s.runs <= 5, err, s.runs)
	}},
	{"what had no lock is validated", "unlocked-key-trusted unlocked-range-trusted past-absence-is-recent past-range-is-recent", func(s *scene) {
		s.set(s.ctx, "{t}b")
		expect(s.atLockedTimestamp(func(ctx context.Context, tx *client.Txn) { valuesOf(ctx, tx, "{t}b", "{t}c"); keysOf(ctx, tx, "{t}b") }) == 3, "unchanged")
		expect(s.atLockedTimestamp(func(ctx context.Context, tx *client.Txn) { s.set(ctx, "{t}b"); valuesOf(ctx, tx, "{t}b") }) == 4, "a key")
		expect(s.atLockedTimestamp(func(ctx context.Context, tx *client.Txn) { s.set(ctx, "{t}b"); keysOf(ctx, tx, "{t}b") }) == 4, "a range")
		expect(s.atLockedTimestamp(func(ctx context.Context, tx *client.Txn) {
			expect(s.rival.Delete(ctx, "{t}c") == nil)
			valuesOf(ctx, tx, "{t}c")
		}) == 4, "an absent key")
	}},
	{"a key without a lock must be older than the locks", "unlocked-key-may-be-new", func(s *scene) {
		var once sync.Once
		var open atomic.Bool
		var wg sync.WaitGroup
		defer wg.Wait()
		s.on(int(s.db.ShardOf("{t}")), func(g *fakeShard) {
			g.drop = func(fr wire.Frame) bool {
				var m txn.Submit
				if fr.Kind != wire.KindSubmit || txn.SubmitBody.Decode(fr.Body, &m) != nil || len(m.Work.Ranges) == 0 {
					return false
				}
				once.Do(func() { wg.Go(func() { s.set(s.ctx, "{t}b"); open.Store(true) }) })
				return !open.Load()
			}
		})
		expect(s.atLockedTimestamp(func(ctx context.Context, tx *client.Txn) { valuesOf(ctx, tx, "{t}b") }) == 4, "it counts")
	}},
	{"a run that writes after all, or leaves its shards, is validated", "held-write-unvalidated moment-at-any-shard", func(s *scene) {
		expect(s.atLockedTimestamp(func(ctx context.Context, tx *client.Txn) { _ = tx.Put(ctx, "{t}b", nil) }) == 4, "a write")
		far := s.keyAt(int(s.db.ShardOf("{t}")+1)%3, "far")
		expect(s.atLockedTimestamp(func(ctx context.Context, tx *client.Txn) { valuesOf(ctx, tx, far) }) == 4, "another shard")
	}},
	{"a count locks its range", "moment-without-locks", func(s *scene) {
		locked := false
		s.on(1, func(g *fakeShard) {
			g.watch = func(wire.Frame) {
				_, blocked := g.state.Blocker(txn.ID{}, &txn.Work{Writes: []txn.Write{{Key: []byte("seat/b")}}})
				locked = locked || blocked
			}
		})
		s.set(s.ctx, "seat/a")
		n, err := s.db.Count(s.ctx, "seat/")
		s.on(1, func(*fakeShard) { expect(n == 1 && err == nil && locked, n, err, locked) })
	}},
	{"a writer takes a turn, and then extends it", "turn-never-extended", func(s *scene) {
		turns := s.requests(int(s.db.ShardOf("{t}")), turn.ForAttempt)
		err := s.db.Update(s.ctx, func(ctx context.Context, tx *client.Txn) error {
			s.runs++
			key := fmt.Sprint("{t}", s.runs)
			valuesOf(ctx, tx, key)
			if !slices.ContainsFunc(turns(), func(r txn.ReadRequest) bool { return turn.Spans(r.Stable).Has([]byte(key)) }) {
				s.set(ctx, key)
			}
			return tx.Put(ctx, key, nil)
		}, client.Attempts(30))
		expect(err == nil && s.runs >= 4, err, s.runs)
	}},
	{"additions over several shards get each sum once", "", func(s *scene) {
		var wg sync.WaitGroup
		var sum atomic.Int64
		for i := range 32 {
			wg.Go(func() {
				for j := range 8 {
					tx, err := client.UpdateValue(s.ctx, []*client.Client{s.db, s.rival}[i%2], func(ctx context.Context, tx *client.Txn) (*client.Txn, error) {
						return tx, errors.Join(tx.PutIfAbsent(ctx, fmt.Sprint(i, "/", j), nil), tx.Add(ctx, "orders", 1))
					})
					if err == nil {
						sum.Add(tx.Sum("orders"))
					}
				}
			})
		}
		wg.Wait()
		expect(sum.Load() == 256*257/2, sum.Load())
	}},
	{"a commit that was only blocked needs no second run", "blocked-commit-runs-again", func(s *scene) {
		hot := s.keyAt(0, "hot")
		s.on(0, func(g *fakeShard) {
			g.watch = func(fr wire.Frame) { // another client has a turn when the first Prepare comes
				r, p := txn.ReadRequest{Nonce: 1, Turn: math.MaxInt64, Purpose: turn.ForAttempt, Stable: turn.Spans{turn.Key([]byte(hot))}}, twopc.Prepare{}
				if fr.Kind == wire.KindPrepare && twopc.PrepareBody.Decode(fr.Body, &p) == nil && p.Turn == 0 {
					g.Request(clock(), netip.MustParseAddrPort("10.0.9.9:1"), wire.KindRead, txn.ReadRequestBody.Append(nil, &r))
				}
			}
		})
		err := s.update(func(ctx context.Context, tx *client.Txn) error {
			return errors.Join(tx.Put(ctx, s.keyAt(1, "order"), nil), tx.Add(ctx, hot, 1))
		})
		expect(err == nil && s.runs == 1 && s.db.Stats().Conflicts > 0, err, s.runs)
	}},
	{"only a panic that follows from current reads gets out", "outdated-panic-escapes", func(s *scene) {
		got := mutant.Complaint(func() {
			_ = s.update(func(ctx context.Context, tx *client.Txn) error {
				if valuesOf(ctx, tx, "head") == "" {
					s.set(ctx, "head")
				}
				panic(fmt.Sprint("in run ", s.runs))
			})
		})
		expect(strings.Contains(got, "in run 2"), got)
	}},
	{"a write that fails for an outdated read is repeated", "", func(s *scene) {
		err := s.update(func(ctx context.Context, tx *client.Txn) error {
			if tx.Put(ctx, valuesOf(ctx, tx, "head"), nil) != nil {
				s.set(ctx, "head")
			}
			return nil
		})
		expect(err == nil, err)
	}},
	{"what cannot be validated is only quoted", "unvalidated-error-escapes", func(s *scene) {
		for _, end := range []func() error{func() error { return errOwn }, func() error { panic(errOwn) }} {
			ctx, cancel := context.WithCancel(s.ctx)
			err := s.db.Update(ctx, func(ctx context.Context, tx *client.Txn) error { valuesOf(ctx, tx, "a"); cancel(); return end() })
			_, ours := errors.AsType[*client.Error](err)
			expect(ours && !errors.Is(err, errOwn) && errors.Is(err, context.Canceled) && strings.Contains(err.Error(), errOwn.Error()), err)
		}
	}},
	{"starving is a conflict", "conflicts-forgotten", func(s *scene) {
		ctx, cancel := context.WithCancel(s.ctx)
		defer cancel()
		err := s.db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
			if s.runs++; s.runs == 2 {
				cancel()
			}
			_, err := tx.GetAll(ctx, "hot")
			s.set(s.ctx, "hot")
			return err
		})
		e, _ := errors.AsType[*client.Error](err)
		expect(errors.Is(err, client.ErrConflict) && errors.Is(err, context.Canceled) && e.Key == "hot" && e.Attempts == 2, err)
	}},
	{"a transaction copies its arguments", "buffer-kept", func(s *scene) {
		s.set(s.ctx, "c")
		err := s.update(func(ctx context.Context, tx *client.Txn) error {
			b := []byte("01")
			defer clear(b)
			return errors.Join(tx.Put(ctx, "a", b), tx.Append(ctx, "b", b), tx.CompareAndSwap(ctx, "c", b[:1], b[1:]))
		})
		expect(err == nil && valuesOf(s.ctx, s.db.Begin(), "a", "b", "c") == "01 01 1", err)
	}},
	{"all shards are reminded of a snapshot and of an open transaction", "", func(s *scene) {
		reminders := s.requests(2, txn.PurposeKeepVersions)
		valuesOf(s.ctx, s.db.Begin(), "absent")
		snapshot, err := s.db.Snapshot(s.ctx)
		for !slices.ContainsFunc(reminders(), func(r txn.ReadRequest) bool {
			return r.Age > 0 && r.Time > 0 && int64(r.Time) <= snapshot.Time().UnixNano()
		}) {
			expect(err == nil && wait.Sleep(s.ctx, 10*time.Millisecond), "no reminder", err)
		}
	}},
	{"a transaction learns that it is too old", "too-old-unsaid", func(s *scene) {
		old, outdated := s.db.Begin(), s.db.Begin()
		valuesOf(s.ctx, old, "{y}new")
		expect(s.rival.Delete(s.ctx, "{y}gone") == nil)
		s.on(int(s.db.ShardOf("{y}")), func(g *fakeShard) {
			collect := participant.Encode(wire.KindCollect, twopc.CollectBody.Append(nil, &twopc.Collect{Below: twopc.Never}))
			g.state.Apply(g.state.Applied()+1, g.wall(), [][]byte{collect}, nil)
		})
		valuesOf(s.ctx, outdated, "{y}other")
		s.set(s.ctx, "{y}other")
		a, b := old.Commit(s.ctx), outdated.Commit(s.ctx)
		expect(errors.Is(a, client.ErrConflict) && errors.Is(a, client.ErrTooOld) && b != nil && !errors.Is(b, client.ErrTooOld), a, b)
	}},
	{"a prefix is deleted, also after the longest keys", "", func(s *scene) {
		fillKeys(s.t, s.db, "p/", 2500)
		fillKeys(s.t, s.db, "p/"+strings.Repeat("x", txn.MaxKeyBytes-8), 200)
		s.set(s.ctx, "p", "p0")
		n, err := s.db.DeletePrefix(s.ctx, "p/")
		_, empty := s.db.DeletePrefix(s.ctx, "")
		expect(n == 2700 && err == nil && errors.Is(empty, client.ErrInvalid) && keysOf(s.ctx, s.db.Begin(), "") == 2, n, err, empty)
	}},
	{"bounds within a tag ask one shard", "", func(s *scene) {
		s.set(s.ctx, "{t}1", "{t}5")
		s.on(int(s.db.ShardOf("{t}")+1)%3, func(g *fakeShard) { g.filter = func(k wire.Kind) bool { return k != wire.KindScan } })
		for end, want := range map[string]int{"{t}3": 1, "{t~": 2} {
			pairs, err := s.db.Scan(s.ctx, client.ScanOptions{Start: "{t}0", End: end})
			expect(err == nil && len(pairs) == want, end, pairs, err)
		}
	}},
}

func playScene(t *testing.T, play func(*scene)) string {
	f := newFake(t, 3)
	return mutant.Complaint(func() { play(&scene{fake: f, ctx: within(t, patience), db: f.open(), rival: f.open()}) })
}

func TestTransactionsEndAndMeanWhatTheySay(t *testing.T) {
	for _, s := range scenes {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			if wrong := playScene(t, s.play); wrong != "" {
				t.Error(wrong, s.mutants)
			}
		})
	}
}
