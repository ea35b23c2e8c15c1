package mvcc

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/anodekv/anode/txn"
	"github.com/cespare/xxhash/v2"
)

// traces are those of the first seeds in all releases. A replica with others would differ from
// them.
var traces = []uint64{0xfbb921869a81ba9a, 0x4de4459a401b46a8, 0x438895e8177d8c9c}

func TestLongRunsAgreeWithAllReleases(*testing.T) { longRuns() }

func longRuns() {
	for seed, want := range traces {
		if got := longRun(uint64(seed)); got != want {
			panic(fmt.Sprintf("seed %d has the trace %#x", seed, got))
		}
	}
}

// run uses a store in all ways, while other goroutines read its snapshots.
type run struct {
	*rand.Rand
	store   *Store
	keys    int
	at      txn.Position
	now     txn.Timestamp
	trace   *xxhash.Digest           // of all results, and of the hash after each step
	times   map[string]txn.Timestamp // the latest of each key
	readers []*runReader
	kept    [][2][]byte // keys from the store, and their copies
}

type runReader struct {
	*Reader
	from []byte
	read chan uint64
}

func longRun(seed uint64) (trace uint64) {
	r := run{Rand: rand.New(rand.NewPCG(seed, 1)), store: New(), keys: []int{5, 200, 1500}[seed%3], at: txn.Position{Op: 1}, now: 1, trace: xxhash.New()}
	r.times = map[string]txn.Timestamp{}
	for step := range 20_000 {
		if r.IntN(3) > 0 {
			r.at.Op, r.now = r.at.Op+1, r.now+1
		}
		r.step(r.key(), []int{1, 9}[step/5000%2])
		r.trace.Write(binary.LittleEndian.AppendUint64(nil, r.store.Hash()))
	}
	if slices.ContainsFunc(r.kept, func(k [2][]byte) bool { return !bytes.Equal(k[0], k[1]) }) {
		panic("a key has changed")
	}
	return r.trace.Sum64()
}

func (r *run) key() []byte { return fmt.Appendf(nil, "k%d", r.IntN(r.keys)) }

func (r *run) step(key []byte, deletes int) {
	switch s, x := r.store, r.IntN(1000); {
	case x < 850:
		last, _ := s.Latest(key)
		v := Version{At: r.at, Time: max(last.Time, r.now-txn.Timestamp(r.IntN(50)*r.IntN(2))), Deleted: r.IntN(10) < deletes}
		if last.At == r.at {
			v.Time = last.Time
		} else { // each command has a later time, and locks keep the order at a key
			v.Time = max(v.Time, r.times[string(key)]+1)
		}
		r.times[string(key)] = max(r.times[string(key)], v.Time)
		if !v.Deleted {
			v.Value = bytes.Repeat([]byte{byte(x)}, []int{0, 8, 8, 8, 30, 255, 256, 2048}[r.IntN(8)])
			v.Expires = txn.Timestamp(r.IntN(2) * (r.IntN(200) - 100))
		}
		s.PutVersion(key, &v)
	case x < 950:
		fmt.Fprint(r.trace, s.CollectSome(r.now-txn.Timestamp(r.IntN(300)), r.IntN(30)), s.Stats())
	case x < 982:
		s.Remove(key)
	case x < 985:
		if x == 984 {
			s.Compact()
		}
		s.Tidy()
	case x < 987:
		fmt.Fprint(r.trace, s.Rollback(max(s.Horizon()+1, r.now-txn.Timestamp(r.IntN(40)))))
	case x < 989:
		for k, v := range s.Walk(key, r.key(), r.now-txn.Timestamp(r.IntN(100)), r.IntN(2) == 0) {
			fmt.Fprint(r.trace, s.digest(k, &v))
			r.kept = append(r.kept, [2][]byte{k, bytes.Clone(k)})
		}
		fmt.Fprintf(r.trace, "%s", slices.Collect(s.Due(50)))
	case x < 991 && len(r.readers) < 3:
		r.readers = append(r.readers, &runReader{Reader: s.Snapshot()})
	case x < 996 && len(r.readers) > 0:
		r.readOn(r.IntN(len(r.readers)), key)
	case x == 999 && len(r.readers) == 0:
		r.reload()
	}
}

// readOn reads a snapshot from a key on, or releases it if it has passed the key.
func (r *run) readOn(i int, key []byte) {
	p := r.readers[i]
	if p.read != nil {
		fmt.Fprint(r.trace, <-p.read, digestOf(p.ChainsFrom(p.from)))
	}
	if bytes.Compare(key, p.from) < 0 {
		r.store.Release(p.Reader)
		r.readers = slices.Delete(r.readers, i, i+1)
		return
	}
	p.from, p.read = key, make(chan uint64, 1)
	go func() { p.read <- digestOf(p.ChainsFrom(key)) }()
	r.store.Passed(p.Reader, key)
}

// digestOf returns 0 if the chains cannot be read.
func digestOf(chains iter.Seq2[[]byte, []Version]) uint64 {
	defer func() { _ = recover() }()
	var sum uint64
	for key, versions := range chains {
		for i := range versions {
			sum = 31*sum + new(Reader).digest(key, &versions[i])
		}
	}
	return sum
}

func (r *run) reload() {
	s := New()
	for key, versions := range r.store.Chains() {
		for _, v := range versions {
			if err := s.Load(key, v); err != nil {
				panic(err)
			}
		}
	}
	s.LoadFloor(r.store.Floor())
	s.LoadHorizon(r.store.Horizon())
	s.Loaded()
	r.store = s
}
