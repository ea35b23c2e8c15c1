package turn

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/anodekv/anode/txn"
)

// words are all keys of up to three of three bytes.
func words() (all [][]byte) {
	for all = [][]byte{{}}; len(all) < 40; {
		all = append(all, append(slices.Clone(all[(len(all)-1)/3]), "ab\xff"[(len(all)-1)%3]))
	}
	return all
}

func TestSpansAreSetsOfKeys(t *testing.T) {
	keys, rng := words(), rand.New(rand.NewPCG(1, 1))
	draw := func() (ranges []txn.Range) {
		for range 1 + rng.IntN(4) {
			ranges = append(ranges, txn.Range{Start: keys[rng.IntN(len(keys))], End: keys[rng.IntN(len(keys))]})
		}
		return ranges
	}
	for range 2000 {
		x, y := draw(), draw()
		a, b, overlap := Clone(x), Clone(y), false
		for _, key := range keys {
			covers := func(r txn.Range) bool { return r.Covers(key) }
			inA, inB := slices.ContainsFunc(x, covers), slices.ContainsFunc(y, covers)
			overlap = overlap || inA && inB
			if a.Has(key) != inA || a.Intersect(b).Has(key) != (inA && inB) || a.Contains(y[0]) && covers(y[0]) && !inA ||
				covers(x[0]) && !bytes.HasPrefix(key, PrefixOf(x[0])) || covers(Prefix(x[0].Start)) != bytes.HasPrefix(key, x[0].Start) {
				t.Fatalf("%q in %q and %q", key, x, y)
			}
		}
		if a.Overlaps(b) != overlap {
			t.Fatalf("%q and %q overlap: %v", x, y, overlap)
		}
	}
}

func TestManyKeysBecomeRangesWithinTheirPrefixes(t *testing.T) {
	r := Request{Coarse: true}
	key := func(i int) []byte { return fmt.Appendf(nil, "%c/%d", "ac"[i%2], i) }
	for i := range 5000 {
		r.At(0).Stable = append(r.At(0).Stable, Key(key(i)))
	}
	r.Compact()
	for i := range 5000 {
		if s := r.At(0).Stable; !s.Has(key(i)) || s.Has([]byte("b")) || len(s) != FewSpans {
			t.Fatalf("%s in %q", key(i), s)
		}
	}
}

func TestSteps(t *testing.T) {
	for run, steps := range map[Attempt][]Step{
		{Small: true}:                         {Retry, Hold, HoldPrefix, HoldAll, HoldAll},
		{}:                                    {Hold, HoldPrefix},
		{Small: true, Wrote: true}:            {Retry, Take, Insist, Insist},
		{Small: true, MayWrite: true}:         {Retry, Insist, Hold, HoldPrefix},
		{MayWrite: true, Took: 2 * MaxLength}: {Hold, HoldPrefix},
		{Wrote: true, MayWrite: true}:         {Insist, Insist},
		{Wrote: true, Took: 2 * MaxLength}:    {Take, Insist, Retry, Retry},
	} {
		var p Policy
		for i, want := range steps {
			if got := p.Lost(run); got != want || p.Length() > MaxLength {
				t.Errorf("%+v: step %d is %d, want %d; its turn takes %d", run, i, got, want, p.Length())
			}
		}
	}
}

func TestATurnHasBoundedRangesAndBytes(t *testing.T) {
	for _, c := range []struct{ keys, length, want int }{{5000, 20, 5000}, {20000, 20, MaxSpans}, {5000, 1023, 512}} {
		var r Request
		for i := range c.keys {
			r.At(0).Stable = append(r.At(0).Stable, Key(fmt.Appendf(nil, "%0*d", c.length, i)))
		}
		if r.Compact(); len(r.At(0).Stable) != c.want {
			t.Errorf("%+v: %d ranges", c, len(r.At(0).Stable))
		}
	}
}
