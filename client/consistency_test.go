package client_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/turn"
)

// together lets the rival give keys a value in one transaction, or delete them if it is empty.
func (s *scene) together(value string, keys ...string) {
	err := s.rival.Update(s.ctx, func(ctx context.Context, tx *client.Txn) (err error) {
		for _, key := range keys {
			if value == "" {
				err = errors.Join(err, tx.Delete(ctx, key))
			} else {
				err = errors.Join(err, tx.Put(ctx, key, []byte(value)))
			}
		}
		return err
	})
	expect(err == nil, err)
	_, err = s.rival.GetMulti(s.ctx, keys...) // it waits until all shards have the commit
	expect(err == nil, err)
}

// validations returns a function that counts the validations that have reached a shard since.
func (s *scene) validations(g int) func() int {
	seen := map[uint64]bool{}
	s.on(g, func(g *fakeShard) {
		g.watch = func(fr wire.Frame) {
			var r txn.ValidateRequest
			if fr.Kind == wire.KindValidate && txn.ValidateRequestBody.Decode(fr.Body, &r) == nil && r.Interim {
				seen[r.Nonce] = true
			}
		}
	})
	return func() (n int) {
		s.on(g, func(*fakeShard) { n = len(seen) })
		return n
	}
}

// everyAttempt runs a function by Update or View, and keeps a failed expectation of any attempt.
// The client would drop the panic of an attempt whose reads are outdated.
func (s *scene) everyAttempt(run func(context.Context, function, ...client.Option) error, fn function) error {
	var wrong any
	s.runs = 0
	err := run(s.ctx, func(ctx context.Context, tx *client.Txn) error {
		defer func() { wrong = cmp.Or(wrong, recover()) }()
		s.runs++
		return fn(ctx, tx)
	}, client.Attempts(8))
	expect(wrong == nil, wrong)
	return err
}

// existence is a way to find out whether a key exists.
type existence func(ctx context.Context, tx *client.Txn, key string) (bool, error)

func onlyKey(key string) client.ScanOptions { return client.ScanOptions{Start: key, End: key + "\x00"} }

func byGet(ctx context.Context, tx *client.Txn, key string) (bool, error) {
	values, err := tx.GetAll(ctx, key)
	return err == nil && values[0] != nil, err
}

func byScan(ctx context.Context, tx *client.Txn, key string) (bool, error) {
	for _, err := range tx.Scan(ctx, onlyKey(key)) {
		return err == nil, err
	}
	return false, nil
}

func byCount(ctx context.Context, tx *client.Txn, key string) (bool, error) {
	n, err := tx.Count(ctx, onlyKey(key))
	return n > 0, err
}

// byCountingEach is the way of Redis's EXISTS once it has read a whole answer of values.
func byCountingEach(ctx context.Context, tx *client.Txn, key string) (bool, error) {
	found, err := extra.Of(tx).Exist(ctx, []string{key})
	return err == nil && found[0], err
}

// neverHalf creates or deletes two keys together between the reads of the first attempt.
func neverHalf(exists existence) func(*scene) {
	return func(s *scene) {
		for _, key := range []string{"large0", "large1"} {
			expect(s.rival.Put(s.ctx, key, make([]byte, txn.MaxValueBytes)) == nil)
		}
		a := s.keyAt(0, "a")
		for _, b := range []string{s.keyAt(0, "b"), s.keyAt(1, "b")} {
			for _, value := range []string{"new", ""} {
				err := s.everyAttempt(s.db.View, func(ctx context.Context, tx *client.Txn) error {
					extra.Of(tx).SetMeter(endlessMemory{})
					valuesOf(ctx, tx, "large0", "large1")
					first, _ := byGet(ctx, tx, a)
					if s.runs == 1 {
						s.together(value, a, b)
					}
					second, err := exists(ctx, tx, b)
					expect(errors.Is(err, client.ErrConflict) == (s.runs == 1) && (err != nil || first == second), s.runs, first, second, err)
					return nil
				})
				expect(err == nil && s.runs == 2, err, s.runs)
			}
		}
	}
}

// valuesAlong scans the rows, calls a function at the first one, and returns all values.
func (s *scene) valuesAlong(ctx context.Context, tx *client.Txn, reverse bool, atFirst func()) (values string) {
	for pair, err := range tx.Scan(ctx, client.ScanOptions{Prefix: "row/", Reverse: reverse}) {
		expect(err == nil, err)
		if values += string(pair.Value); len(values) == 1 {
			atFirst()
		}
	}
	return values
}

var consistencyScenes = []namedScene{
	{"a read never shows half of a transaction", "reads-untested", neverHalf(byGet)},
	{"nor does a scan", "pages-untested", neverHalf(byScan)},
	{"nor does a count", "", neverHalf(byCount)},
	{"nor does the count of single keys", "counted-keys-untested", neverHalf(byCountingEach)},
	{"a stopped attempt is retried whatever it does", "stopped-attempt-decides", func(s *scene) {
		a, b := s.keyAt(0, "a"), s.keyAt(1, "b")
		for i, end := range []func(*client.Txn) error{
			func(*client.Txn) error { return nil },
			func(*client.Txn) error { return errOwn },
			func(*client.Txn) error { panic(errOwn) },
			func(tx *client.Txn) error { tx.Rollback(); return errOwn },
			func(tx *client.Txn) error { return errors.Join(tx.Put(s.ctx, "never", nil), tx.Commit(s.ctx)) },
		} {
			err := s.update(func(ctx context.Context, tx *client.Txn) error {
				valuesOf(ctx, tx, a)
				if s.runs > 1 {
					return nil
				}
				s.together("new", a, b)
				_, _ = tx.Get(ctx, b)
				return end(tx)
			})
			expect(err == nil && s.runs == 2, i, err, s.runs)
		}
		_, err := s.db.Get(s.ctx, "never")
		expect(errors.Is(err, client.ErrNotFound), err)
	}},
	{"a newer key costs one validation, which is the last", "validation-is-forgotten", func(s *scene) {
		a, b := s.keyAt(0, "a"), s.keyAt(1, "b")
		before := s.db.Stats().Operations
		err := s.everyAttempt(s.db.View, func(ctx context.Context, tx *client.Txn) error {
			valuesOf(ctx, tx, a)
			s.together("new", b)
			expect(valuesOf(ctx, tx, b) == "new")
			return nil
		})
		calls := s.db.Stats().Operations - before
		expect(err == nil && s.runs == 1 && calls == 3, err, s.runs, calls)
	}},
	{"the validation covers the new answer", "validation-omits-new-answer", func(s *scene) {
		a, b := s.keyAt(0, "a"), s.keyAt(1, "b")
		s.together("new", b)
		var validated atomic.Bool
		s.on(1, func(g *fakeShard) {
			g.watch = func(fr wire.Frame) { validated.CompareAndSwap(false, fr.Kind == wire.KindValidate) }
		})
		err := s.everyAttempt(s.db.Update, func(ctx context.Context, tx *client.Txn) error {
			valuesOf(ctx, tx, a)
			valuesOf(ctx, tx, b)
			expect(validated.Load(), "its leader may be deposed")
			return nil
		})
		expect(err == nil, err)
	}},
	{"the client's own write costs none", "", func(s *scene) {
		a, b, validations := s.keyAt(0, "a"), s.keyAt(1, "b"), s.validations(0)
		put(s.t, s.db, a, b)
		expect(s.db.Put(s.ctx, b, nil) == nil && s.everyAttempt(s.db.View, inSteps(a, b)) == nil && validations() == 0, validations())
	}},
	{"a long function beside a quiet shard needs few", "quiet-shard-never-confirms", func(s *scene) {
		busy, steps := s.keyAt(1, "b"), []string{}
		for i := range 100 {
			steps = append(steps, s.keyAt(0, fmt.Sprint(i, "/")))
		}
		s.together("old", steps...)
		s.together("new", busy)
		validations := s.validations(0)
		expect(s.everyAttempt(s.db.Update, inSteps(append([]string{busy}, steps...)...)) == nil && validations() == 1, validations())
		validations = s.validations(0)
		tx := s.db.Begin()
		s.together("newer", busy)
		expect(inSteps(append([]string{busy}, steps...)...)(s.ctx, tx) == nil && validations() == 1, validations())
	}},
	{"a prefetched page keeps its timestamps", "prefetched-page-untested", func(s *scene) {
		a := s.keyAt(0, "a")
		err := s.everyAttempt(s.db.View, func(ctx context.Context, tx *client.Txn) error {
			b := s.prefetchAt(1, tx) + "b"
			if s.runs == 1 {
				s.together("new", a, b)
			}
			valuesOf(ctx, tx, a)
			for _, err := range tx.Scan(ctx, client.ScanOptions{Prefix: b[:len(b)-1]}) {
				return err
			}
			panic("the page lacks the key")
		})
		expect(err == nil, err)
	}},
	{"so does a key that was read ahead", "read-ahead-untested", func(s *scene) {
		const steps = 1100
		var keys []string
		for i := range steps + 1 {
			keys = append(keys, fmt.Sprintf("{t}%04d", i))
		}
		s.together("old", keys...)
		err := s.everyAttempt(s.db.View, func(ctx context.Context, tx *client.Txn) error {
			extra.Of(tx).SetMeter(endlessMemory{})
			expect(inSteps(keys[:steps]...)(ctx, tx) == nil)
			if s.runs == 1 {
				s.together("new", "{t}a", keys[steps])
			}
			first := valuesOf(ctx, tx, append(rows(0, 20), "{t}a")...) // too many keys to read ahead
			second, err := tx.Get(ctx, keys[steps])
			expect(err != nil || string(second) == "new", first, string(second))
			return err
		})
		expect(err == nil, err)
	}},
	{"a page that is read ahead is tested", "page-ahead-untested", func(s *scene) {
		var keys []string
		for i := range 1025 {
			keys = append(keys, fmt.Sprintf("{t}%04d", i))
		}
		s.together("old", keys...)
		err := s.everyAttempt(s.db.View, func(ctx context.Context, tx *client.Txn) error {
			extra.Of(tx).SetMeter(endlessMemory{})
			expect(inSteps(keys[:1024]...)(ctx, tx) == nil)
			if s.runs == 1 {
				s.together("new", keys[0], keys[1024])
			}
			last, err := tx.Get(ctx, keys[1024])
			expect(err != nil || string(last) == valuesOf(ctx, tx, keys[0]), string(last))
			return err
		})
		expect(err == nil, err)
	}},
	{"an open scan fetches again what has changed ahead of it", "validation-skips-fetched-pairs scan-never-shortens", func(s *scene) {
		for changed, want := range map[int]string{1: "oNoooooo", 5: "oooooNoo", 7: "oooooooN"} {
			for _, reverse := range []bool{false, true} {
				all := rows(0, 8)
				s.together("o", all...)
				if reverse {
					slices.Reverse(all)
				}
				err := s.everyAttempt(s.db.Update, func(ctx context.Context, tx *client.Txn) error {
					got := s.valuesAlong(ctx, tx, reverse, func() {
						s.together("N", "other", all[changed])
						valuesOf(ctx, tx, "other")
					})
					expect(got == want, reverse, got)
					return tx.Put(ctx, "result", nil)
				})
				expect(err == nil && s.runs == 1, err, s.runs)
			}
		}
	}},
	{"a guess is not validated", "guess-is-validated", func(s *scene) {
		a, b := s.keyAt(0, "a"), s.keyAt(1, "b")
		s.together("old", "guessed")
		err := s.everyAttempt(s.db.Update, func(ctx context.Context, tx *client.Txn) error {
			valuesOf(ctx, tx, a)
			extra.Of(tx).Assume("guessed", []byte("old"))
			s.together("new", b)
			valuesOf(ctx, tx, b)
			return extra.Of(tx).ReadAssumed(ctx, []string{"guessed"})
		})
		expect(err == nil && s.runs == 1, err, s.runs)
	}},
	{"the test goes on after a locked snapshot", "locked-snapshot-has-no-window interim-trusts-past-positions", func(s *scene) {
		other := s.keyAt(int(s.db.ShardOf("{t}")+1)%3, "b")
		err := s.everyAttempt(s.db.View, func(ctx context.Context, tx *client.Txn) error {
			if s.runs == 3 {
				s.together("new", "{t}/b", other)
			}
			keysOf(ctx, tx, "{t}/")
			if s.runs < 3 {
				s.together("new", "{t}/a", "{t}z")
				return errorOf(tx.Get(ctx, "{t}z"))
			}
			_, err := tx.Get(ctx, other)
			expect(extra.Of(tx).AtLockedSnapshot() && errors.Is(err, client.ErrConflict) == (s.runs == 3), s.runs, err)
			return err
		})
		expect(err == nil && s.runs == 4, err, s.runs)
	}},
	{"a stopped Update gets a turn", "stopped-update-is-a-reader", func(s *scene) {
		a, b := s.keyAt(0, "a"), s.keyAt(1, "b")
		turns := s.requests(0, turn.ForAttempt)
		err := s.everyAttempt(s.db.Update, func(ctx context.Context, tx *client.Txn) error {
			valuesOf(ctx, tx, a)
			if s.runs < 3 {
				s.together("new", a, b)
			}
			if _, err := tx.Get(ctx, b); err != nil {
				return err
			}
			return tx.Put(ctx, a, nil)
		})
		expect(err == nil && s.runs == 3 && len(turns()) > 0 && len(turns()[0].Written) == 1, err, s.runs, turns())
	}},
	{"the turn after a stopped scan has only its page", "stopped-scan-takes-its-range", func(s *scene) {
		s.together("o", rows(0, 60)...)
		turns := s.requests(1, turn.ForAttempt)
		err := s.everyAttempt(s.db.Update, func(ctx context.Context, tx *client.Txn) error {
			valuesOf(ctx, tx, rows(100, 120)...)
			if s.runs == 1 {
				s.together("N", row(0), row(100))
			}
			_, err := tx.Count(ctx, client.ScanOptions{Prefix: "row/", Limit: 5})
			return err
		})
		expect(err == nil && s.runs == 2 && len(turns()) > 0, err, s.runs)
		expect(!turn.Spans(turns()[0].Stable).Has([]byte(row(50))), turns()[0].Stable)
	}},
	{"Begin goes on from old versions", "begin-stops begin-goes-on-at-its-clock begin-commits-old-versions begin-keeps-new-pairs", func(s *scene) {
		a, b := s.keyAt(0, "a"), s.keyAt(1, "b")
		for i, read := range []func(*client.Txn){
			func(tx *client.Txn) { expect(valuesOf(s.ctx, tx, b) == "o") },
			func(tx *client.Txn) { expect(s.valuesAlong(s.ctx, tx, false, func() {}) == "oooo") },
			func(tx *client.Txn) { expect(s.count(tx, client.ScanOptions{Prefix: "row/"}) == 4) },
			func(tx *client.Txn) {
				pair, err := tx.Lookup(s.ctx, a)
				expect(err == nil && string(pair.Value) == "o" && pair.Version > 0, pair, err)
			},
		} {
			s.together("", row(4))
			s.together("o", append(rows(0, 4), a)...)
			s.together("o", b) // the clock of a's shard is before this
			tx := s.db.Begin()
			valuesOf(s.ctx, tx, a)
			s.together("N", append(rows(0, 5), a, b)...)
			read(tx)
			expect(valuesOf(s.ctx, tx, a, b, row(3), row(4)) == "o o o ", i, valuesOf(s.ctx, tx, a, b, row(3), row(4)))
			expect(tx.Put(s.ctx, "never", nil) == nil && errors.Is(tx.Fork().Commit(s.ctx), client.ErrConflict), "a fork commits")
			expect(errors.Is(tx.Commit(s.ctx), client.ErrConflict), "it commits")
		}
	}},
	{"and so do its open scans", "", func(s *scene) {
		for _, reverse := range []bool{false, true} {
			s.together("o", append(rows(0, 6), "other")...)
			tx := s.db.Begin()
			got := s.valuesAlong(s.ctx, tx, reverse, func() {
				s.together("N", append(rows(0, 6), "other")...)
				expect(valuesOf(s.ctx, tx, "other") == "o")
			})
			expect(got == "oooooo", got)
		}
	}},
	{"Begin keeps a timestamp although a clock is ahead", "begin-awaits-no-clock begin-trusts-ticks", func(s *scene) {
		a, b, c, d := s.keyAt(0, "a"), s.keyAt(1, "b"), s.keyAt(1, "c"), s.keyAt(1, "d")
		for _, keys := range [][]string{{a, b}, {a, b, c}} {
			s.on(1, func(g *fakeShard) { g.ahead += 200 * time.Millisecond })
			s.together("o", b)
			s.on(1, func(g *fakeShard) { g.ahead += 200 * time.Millisecond })
			s.together("o", c)
			tx := s.db.Begin()
			expect(inSteps(keys...)(s.ctx, tx) == nil)
			expect(s.open().Put(s.ctx, a, nil) == nil) // the rival's commits follow the times that it has seen
			s.together("N", d)
			_, err := tx.GetAll(s.ctx, d)
			expect(err == nil, keys, err)
		}
	}},
	{"Begin commits although clocks are an hour apart", "", func(s *scene) {
		a, b := s.keyAt(0, "a"), s.keyAt(1, "b")
		s.on(1, func(g *fakeShard) { g.ahead = time.Hour })
		s.together("new", b)
		tx := s.db.Begin()
		expect(valuesOf(s.ctx, tx, a)+valuesOf(s.ctx, tx, b) == "new" && tx.Commit(s.ctx) == nil)
	}},
	{"a version belongs to the value that was read", "version-of-equal-value", func(s *scene) {
		s.together("same", "k")
		before, err := s.db.Lookup(s.ctx, "k")
		tx := s.db.Begin()
		valuesOf(s.ctx, tx, "k")
		s.together("same", "k")
		pair, failed := tx.Lookup(s.ctx, "k")
		expect(errors.Join(err, failed) == nil && pair.Version == before.Version, pair, before, failed)
	}},
}

func TestConsistentReads(t *testing.T) { playAll(t, consistencyScenes) }
