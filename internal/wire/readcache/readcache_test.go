package readcache

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

func newTable(lines int) *Table {
	return NewTable(make([]Line, lines/LinesPerBucket), make([]Line, lines), new(Header))
}

// kernel is a program that only keeps its table.
type kernel struct{ table *Table }

func (k kernel) BeginReads(wire.View, wire.Incarnation) (*Table, Generation, error) {
	return k.table, k.table.NewGeneration(), nil
}
func (kernel) ExtendReads(Times) {}
func (kernel) EndReads()         {}

// newCache returns an active cache. Caches with different seeds are like different processes.
func newCache(seed byte, ownership wire.Op) *Cache {
	c := New(Config{Random: rand.NewChaCha8([32]byte{seed}), Standing: func() (wire.View, wire.Incarnation) { return 1, 1 }})
	c.Use(kernel{newTable(1024)})
	c.Begin(ownership)
	return c
}

var key, answer = []byte("key"), []byte("a value of 24 bytes.....")

// sealedFor adds the answer for a key, and returns it as the kernel would.
func sealedFor(c *Cache, id wire.CredentialID, key []byte) []byte {
	c.Offer(id)
	c.Forget(key)
	c.Add(id, key, answer)
	at, _ := c.table.Find(c.name(id, key))
	return c.table.Copy(nil, at)
}

// rules return what is wrong, by the names of their mutants.
var rules = map[string]func() string{
	"cache-counter-stands-still": func() string {
		c := newCache(1, 0)
		if first := sealedFor(c, 1, key); bytes.Equal(first, sealedFor(c, 1, key)) {
			return "two answers have one nonce"
		}
		return ""
	},
	"cache-keys-not-drawn": func() string {
		c := newCache(1, 0)
		first := sealedFor(c, 1, key)
		c.Begin(0)
		if bytes.Equal(first, sealedFor(c, 1, key)) || bytes.Equal(first, sealedFor(newCache(2, 0), 1, key)) {
			return "a later generation or another node uses the same key and nonce"
		}
		return ""
	},
	"cache-one-key-for-all-users": func() string {
		c := newCache(1, 0)
		sealed := sealedFor(c, 1, key)
		_, other := c.Offer(2).Open(nil, key, sealed)
		if got, own := c.Offer(1).Open(nil, key, sealed); other || !own || !bytes.Equal(got, answer) {
			return fmt.Sprintf("the answer opens for its user: %v, and for another: %v", own, other)
		}
		return ""
	},
	"cache-collision-opens": func() string {
		c := newCache(1, 0)
		if _, ok := c.Offer(1).Open(nil, []byte("another"), sealedFor(c, 1, key)); ok {
			return "the answer for one key opens for another"
		}
		return ""
	},
	"cache-tag-without-ownership": func() string {
		c := newCache(1, 7)
		if offer, tag := c.Offer(1), c.name(1, key).Tag; offer.Tag(7, key) != tag || offer.Tag(6, key) == tag {
			return "the tag does not depend on the ownership version"
		}
		return ""
	},
	"cache-forgets-one-user": func() string {
		c := newCache(1, 0)
		for id := range wire.CredentialID(5) {
			c.Offer(id)
			c.Add(id, key, answer)
		}
		c.Forget(key)
		for id := range wire.CredentialID(5) {
			if c.Has(id, key) {
				return fmt.Sprint("the entry stays for user ", id)
			}
		}
		return ""
	},
	"cache-places-are-known": func() string {
		one, other := newTable(1024), newTable(1024)
		other.header.Key[0]++
		a, _ := one.bucket(1)
		if b, _ := other.bucket(1); a == b {
			return "the place of a tag does not depend on the table's key"
		}
		return ""
	},
	"cache-key-never-retires": func() string {
		c := newCache(1, 0)
		c.Offer(1)
		c.secret.counter = maxAnswers - 1
		c.Add(1, key, answer)
		if c.Active() {
			return "the generation goes on"
		}
		return ""
	},
	"cache-old-way-hides-entry": func() string {
		table, name := newTable(MinLines), Name{Tag: 1, Generation: 1}
		table.Add(name, make([]byte, 8))
		for range MinLines - 1 {
			table.Add(Name{Tag: 2, Generation: 1}, make([]byte, 8))
		}
		table.Add(name, make([]byte, 8)) // in the same line as before
		if at, found := table.Find(name); !found || !table.Holds(at) {
			return "the new entry is not found"
		}
		return ""
	},
}

func TestRules(t *testing.T) {
	for name, wrong := range rules {
		if what := wrong(); what != "" {
			t.Errorf("%s: %s", name, what)
		}
	}
}

// A table returns the last answer that was added for a name, or none. It keeps the newest.
func TestATableAgreesWithAMap(t *testing.T) {
	rng, table, want := rand.New(rand.NewPCG(1, 1)), newTable(2*MinLines), map[Name][]byte{}
	draw := func() Name { return Name{Tag: Tag(rng.Uint64N(4)<<62 | rng.Uint64N(16)), Generation: 1} }
	get := func(name Name) []byte {
		if at, found := table.Find(name); found && table.Holds(at) {
			return table.Copy(nil, at)
		}
		return nil
	}
	for step := range 20_000 {
		name := draw()
		table.Remove(name.Tag)
		delete(want, name)
		if rng.IntN(4) > 0 {
			want[name] = bytes.Repeat([]byte{byte(step)}, 8*(1+rng.IntN(MaxSealed/8)>>rng.IntN(6)))
			table.Add(name, want[name])
		}
		if got := get(name); !bytes.Equal(got, want[name]) {
			t.Fatalf("step %d: the newest entry is %x, want %x", step, got, want[name])
		}
		name = draw()
		if got := get(name); got != nil && !bytes.Equal(got, want[name]) {
			t.Fatalf("step %d: an entry is %x, want %x", step, got, want[name])
		}
	}
}

func TestSamplesAreSpreadEvenly(t *testing.T) {
	const first, n = 1 << 40, 320_000
	samples, last := 0, uint64(first)
	for nonce := uint64(first); nonce < first+n; nonce++ {
		if Sampled(nonce) {
			samples, last = samples+1, nonce
		}
		if nonce-last > 2*SampleOf {
			t.Fatalf("no sample from nonce %d to %d", last, nonce)
		}
	}
	if off := samples - n/SampleOf; max(off, -off) > 10 {
		t.Errorf("%d samples among %d nonces", samples, n)
	}
}
