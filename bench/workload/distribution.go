package workload

import (
	"math"
	"math/rand/v2"
)

// zipfConstant is the constant of YCSB.
const zipfConstant = 0.99

// Zipf draws ranks: 0 is the most frequent, and rank k has a probability proportional to
// 1/(k+1)^0.99. It uses the method of Gray et al., "Quickly Generating Billion-Record Synthetic
// Databases" (SIGMOD 1994), as YCSB does. It is safe for concurrent use only while the number of
// items does not change.
type Zipf struct {
	items                   uint64
	zetan, eta, half, alpha float64
}

// NewZipf needs time proportional to items, which must be at least 1.
func NewZipf(items uint64) *Zipf {
	z := &Zipf{}
	z.grow(items)
	return z
}

// newZipfWith takes the sum as an argument, for numbers of items that are too large to compute it.
func newZipfWith(items uint64, zetan float64) *Zipf {
	z := &Zipf{items: items, zetan: zetan}
	z.derive()
	return z
}

// grow adds items.
func (z *Zipf) grow(items uint64) {
	if items <= z.items {
		return
	}
	for i := z.items; i < items; i++ {
		z.zetan += 1 / math.Pow(float64(i+1), zipfConstant)
	}
	z.items = items
	z.derive()
}

func (z *Zipf) derive() {
	z.alpha = 1 / (1 - zipfConstant)
	z.half = math.Pow(0.5, zipfConstant)
	z.eta = (1 - math.Pow(2/float64(z.items), 1-zipfConstant)) / (1 - (1+z.half)/z.zetan)
}

// Next draws a rank below the number of items.
func (z *Zipf) Next(rng *rand.Rand) uint64 {
	u := rng.Float64()
	uz := u * z.zetan
	switch {
	case uz < 1 || z.items == 1:
		return 0
	case uz < 1+z.half || z.items == 2:
		return 1
	}
	return min(uint64(float64(z.items)*math.Pow(z.eta*u-z.eta+1, z.alpha)), z.items-1)
}

// YCSB draws from a very large number of items and hashes them to the keys. Both constants are
// those of YCSB: the number of items, and a precomputed sum of 1/i^0.99.
const (
	scrambledItems = 10_000_000_000
	scrambledZetan = 26.46902820178302
)

// scrambled is YCSB's ScrambledZipfianGenerator.
type scrambled struct{ zipf *Zipf }

func newScrambled() scrambled { return scrambled{newZipfWith(scrambledItems+1, scrambledZetan)} }

func (s scrambled) next(rng *rand.Rand, initial, all uint64) uint64 {
	rank := s.zipf.Next(rng)
	if rank < initial {
		return fnv64(rank) % initial
	}
	return fnv64(rank) % all
}

// fnv64 is YCSB's hash of a number: FNV of its eight bytes, lowest first, followed by Java's
// Math.abs.
func fnv64(n uint64) uint64 {
	h := uint64(0xCBF29CE484222325)
	for range 8 {
		h ^= n & 0xff
		h *= 1099511628211
		n >>= 8
	}
	if int64(h) < 0 {
		h = -h
	}
	return h
}
