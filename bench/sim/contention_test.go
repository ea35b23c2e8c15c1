package sim

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strconv"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wire"
)

// The contention that must cost less than one retry per commit: so many clients, each with one
// transaction at a time and no pause between two, that read and write two keys drawn by Zipf's law.
const (
	rivals    = 64
	rivalKeys = 1000
	zipfTheta = 0.99
	// warmUp lets the leaders be found and the pauses grow; then the counting begins.
	warmUp   = 300 * wire.Millisecond
	measured = 500 * wire.Millisecond
)

// rival is a program that runs one Update after the other.
type rival struct {
	*caller
	tally *tally
}

// tally is what all rivals did.
type tally struct {
	weights          []float64 // cumulative, by key
	commits, retries int
	took             []wire.Duration
}

func newTally() *tally {
	t, sum := &tally{}, 0.0
	for i := range rivalKeys {
		sum += 1 / math.Pow(float64(i+1), zipfTheta)
		t.weights = append(t.weights, sum)
	}
	return t
}

func (v *rival) draw() int {
	weights := v.tally.weights
	i, _ := slices.BinarySearch(weights, v.s.w.rand.Float64()*weights[rivalKeys-1])
	return i
}

// transact runs a transaction on two keys.
func (v *rival) transact(ctx context.Context) error {
	one, other := strconv.Itoa(v.draw()), strconv.Itoa(v.draw())
	for other == one {
		other = strconv.Itoa(v.draw())
	}
	since, runs := v.s.w.now, 0
	err := v.DB.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		v.tally.retries += min(runs, 1)
		runs++
		_, err := tx.GetAll(ctx, one, other)
		return cmp.Or(err, tx.Put(ctx, one, []byte("a value")), tx.Put(ctx, other, []byte("a value")))
	})
	v.tally.commits++
	v.tally.took = append(v.tally.took, v.s.w.now.Sub(since))
	return err
}

func (v *rival) run(ctx context.Context) {
	for {
		if err := v.transact(ctx); err != nil {
			v.Violation("%v", err)
			return
		}
	}
}

// contend lets the rivals run for a while on a network that loses nothing, and returns what they
// did when all had warmed up.
func contend(t *testing.T, shards int, oneWay wire.Duration) *tally {
	w := newWorld(1)
	plan := Plan{
		Hosts: 3, Replicas: 3, Shards: shards, Clients: rivals, Window: 64, Batch: 1336,
		Retention: wire.Second, Garbage: 4 << 20,
	}
	s := &simulation{w: w, c: newCluster(w, plan), healed: true, nemesis: &nemesis{}}
	n := s.c.net
	n.base, n.jitter, n.loss, n.duplicate, n.late = oneWay, 0, 0, 0, 0
	tally := newTally()
	for i := range rivals {
		v := &rival{caller: s.newProgram(i), tally: tally}
		v.do(v.run, func() {})
		defer v.stop()
	}
	never := func() bool { return false }
	w.run(wire.Time(warmUp), never)
	tally.commits, tally.retries, tally.took = 0, 0, nil
	w.run(wire.Time(warmUp+measured), never)
	if w.failed != nil {
		t.Fatal(w.failed)
	}
	slices.Sort(tally.took)
	return tally
}

func TestSlowContentionCostsLessThanOneRetryPerCommit(t *testing.T) {
	for _, shards := range []int{1, 3} {
		for _, oneWay := range []wire.Duration{40 * wire.Microsecond, 200 * wire.Microsecond} {
			got := contend(t, shards, oneWay)
			if got.commits == 0 {
				t.Fatal("nothing commits")
			}
			perCommit := float64(got.retries) / float64(got.commits)
			t.Logf("%d groups, %d us one way: %d commits in half a second, %.2f retries per commit; median %d us, p99 %d us, longest %d us",
				shards, oneWay/wire.Microsecond, got.commits, perCommit, got.took[len(got.took)/2]/wire.Microsecond,
				got.took[len(got.took)*99/100]/wire.Microsecond, got.took[len(got.took)-1]/wire.Microsecond)
			// In one shard a transaction waits at most once for each rival, whose turn takes two
			// round trips and some time to compute.
			const compute = 300 * wire.Microsecond
			if longest := got.took[len(got.took)-1]; shards == 1 && longest > rivals*(4*oneWay+compute) {
				t.Errorf("%d us one way: a transaction took %d us", oneWay/wire.Microsecond, longest/wire.Microsecond)
			}
			if perCommit >= 1 {
				t.Errorf("%d groups, %d us one way: %.2f retries per commit", shards, oneWay/wire.Microsecond, perCommit)
			}
		}
	}
}
