package changelog

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/watch"
)

// randomCommits returns commits in the order of their stamps. Many have the same time, and some
// need several replies. The last byte of a key is its shard.
func randomCommits(r *rand.Rand, shards int) (commits [][]txn.Change) {
	values := bytes.Repeat([]byte("0123456789"), 11_000)
	for seq := range 400 {
		stamp := txn.StampOf(txn.ID{Client: 1, Seq: uint64(seq)}, txn.Timestamp(1+seq/3))
		keys, longest := 1+r.IntN(3), 3000
		if r.IntN(100) == 0 {
			keys, longest = 60, 100_000
		}
		var commit []txn.Change
		for i := range keys {
			key := append(fmt.Appendf(nil, "%c%02d", 'a'+r.IntN(2), i), byte(r.IntN(shards)))
			c := txn.Change{Stamp: stamp, Key: key, Value: values[seq:][:r.IntN(longest)], Expires: txn.Timestamp(r.IntN(2))}
			if r.IntN(5) == 0 {
				c = txn.Change{Stamp: stamp, Key: key, Deleted: true, Expired: r.IntN(2) == 0}
			}
			commit = append(commit, c)
		}
		commits = append(commits, commit)
	}
	slices.SortFunc(commits, func(a, b []txn.Change) int { return a[0].Stamp.Compare(b[0].Stamp) })
	return commits
}

// modelShard applies commits in another order than that of their stamps.
type modelShard struct {
	*History
	pending [][]txn.Change
}

// step applies some commits, and returns the resolved timestamp.
func (s *modelShard) step(r *rand.Rand, id wire.ShardID) txn.Timestamp {
	for n := r.IntN(40); n > 0 && len(s.pending) > 0; n-- {
		i := r.IntN(min(len(s.pending), 20))
		for _, c := range s.pending[i] {
			if c.Key[3] == byte(id) {
				s.Add(1, &c)
			}
		}
		s.pending = slices.Delete(s.pending, i, i+1)
	}
	if len(s.pending) == 0 {
		return 1000
	}
	return s.pending[0][0].Stamp.Time - 1
}

func copyOf(t *testing.T, h *History, limit int64) *History {
	head, blocks := h.Snapshot()
	to := New(limit)
	loader := to.Load(1, *head)
	for _, b := range blocks {
		if loader.Complete() || loader.Add(b) != nil {
			t.Fatal("a block is refused")
		}
	}
	if !loader.Complete() {
		t.Fatal("the copy is not complete")
	}
	return to
}

// Replies get lost, shards are replaced by copies, and the watch begins again at its last stamp.
func TestWatchesGetEachCommitOnceWholeAndInOrder(t *testing.T) {
	for seed := range uint64(30) {
		r := rand.New(rand.NewPCG(seed, 0))
		shards, ids := make([]modelShard, 1+seed%3), []watch.Shard(nil)
		commits, selected := randomCommits(r, len(shards)), txn.Selection{Prefix: []byte("a")}
		for i := range shards {
			shards[i], ids = modelShard{New(1 << 30), slices.Clone(commits)}, append(ids, watch.Shard{ID: wire.ShardID(i)})
			shards[i].SetWatched()
		}
		var got, want [][]txn.Change
		for _, c := range commits {
			if c = slices.DeleteFunc(slices.Clone(c), func(c txn.Change) bool { return c.Key[0] != 'a' }); len(c) > 0 {
				want = append(want, c)
			}
		}
		w := watch.New(1, selected, txn.EndOf(0), ids)
		for round := 0; w.Resolved().Time < 1000 && round < 5000; round++ {
			for _, q := range w.Requests() {
				s := &shards[q.ID]
				if r.IntN(20) == 0 {
					s.History = copyOf(t, s.History, s.limit)
				}
				reply, ok := s.Read(&q.WatchRequest, txn.Stamp{}, s.step(r, q.ID))
				if !ok || r.IntN(4) > 0 && w.Add([]watch.Reply{{ID: q.ID, WatchReply: reply}}) != nil {
					t.Fatalf("seed %d: the watch has ended", seed)
				}
			}
			for c, ok := w.Next(); ok; c, ok = w.Next() {
				if got = append(got, c); r.IntN(30) == 0 {
					w = watch.New(1, selected, c[0].Stamp, ids)
				}
			}
		}
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("seed %d: the watch has other commits: %d of %d", seed, len(got), len(want))
		}
	}
}

// fill adds changes of about 1 kB with ascending times.
func fill(h *History, from, to txn.Timestamp) {
	var value [1000]byte
	for c := (txn.Change{Key: []byte("k"), Value: value[:]}); from <= to; from++ {
		c.Stamp = txn.StampOf(txn.ID{}, from)
		h.Add(wire.Op(from), &c)
	}
}

func TestHistoryIsBounded(t *testing.T) {
	check := func(h *History, limit int64) {
		t.Helper()
		if h.Bytes() > limit || h.Bytes() < limit-blockBytes {
			t.Errorf("%d bytes, limit %d", h.Bytes(), limit)
		}
		at := h.Forgotten()
		if reply, ok := h.Read(&txn.WatchRequest{After: txn.EndOf(at)}, txn.Stamp{}, never); !ok || reply.Changes[0].Stamp.Time != at+1 {
			t.Error("the oldest change is missing")
		}
		if _, ok := h.Read(&txn.WatchRequest{After: txn.Stamp{Time: at}}, txn.Stamp{}, never); ok {
			t.Error("a reply with a gap")
		}
	}
	h := New(2 << 20)
	fill(h, 1, 3000)
	check(h, unwatchedBytes)
	h.SetWatched()
	fill(h, 3001, 6000)
	check(h, 2<<20)
	check(copyOf(t, h, 0), 2<<20)
	check(copyOf(t, h, 100_000), 100_000)
}

// A watch whose keys do not change must not fall behind the history.
func TestReplyEndsAfterManyOtherChanges(t *testing.T) {
	h := New(0)
	fill(h, 1, 900)
	reply, _ := h.Read(&txn.WatchRequest{After: txn.EndOf(0), Select: txn.Selection{Prefix: []byte("x")}}, txn.EndOf(899), 900)
	if !reply.More || reply.Through.Time < 200 {
		t.Errorf("%+v", reply)
	}
}

func TestFullHistoryReusesItsMemory(t *testing.T) {
	h, c := New(0), txn.Change{Key: []byte("k"), Value: make([]byte, 100)}
	n := testing.AllocsPerRun(3, func() {
		for range 20_000 {
			h.Add(1, &c)
		}
	})
	if n > 10 {
		t.Errorf("%v allocations for 20,000 changes", n)
	}
}

func TestLoaderRefusesWrongBlocks(t *testing.T) {
	h := New(0)
	h.Add(1, &txn.Change{Key: []byte("long"), Value: make([]byte, 3000), Expires: 5})
	fill(h, 1, 1)
	head, blocks := h.Snapshot()
	b := blocks[0]
	wrong := []Block{{b.Text, nil}, {b.Text, [][]byte{b.Long[0], nil}}, {append([]byte{9}, b.Text[1:]...), b.Long}}
	for n := range b.Text {
		wrong = append(wrong, Block{b.Text[:n], b.Long})
	}
	for i, b := range wrong {
		if loader := New(0).Load(1, *head); loader.Add(b) == nil && loader.Complete() {
			t.Errorf("block %d is accepted", i)
		}
	}
}

// A leader reads the history again in each iteration for a request that waits.
func TestARequestThatSkipsEverythingDoesNotWait(t *testing.T) {
	h := New(1 << 20)
	h.Add(1, &txn.Change{Stamp: txn.StampOf(txn.ID{Client: 1}, 5), Key: []byte("k")})
	if reply, ok := h.Read(&txn.WatchRequest{After: txn.EndOf(1), Skip: 2}, txn.Stamp{}, 9); !ok || !reply.More {
		t.Errorf("%+v, %v", reply, ok)
	}
}
