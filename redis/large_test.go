package redis

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/redis/internal/command"
	"github.com/anodekv/anode/redis/internal/resp"
	"github.com/anodekv/anode/txn"
)

// each repeats an item for the numbers from first up to end, which take the place of each "#".
func each(item string, first, end int) string {
	var b strings.Builder
	for i := first; i < end; i++ {
		b.WriteString(" " + strings.ReplaceAll(item, "#", fmt.Sprint(i)))
	}
	return b.String()
}

// always runs fn before each operation of a kind.
func (s *testServer) always(op string, fn func()) {
	s.hook.Store(&hook{op, func(ctx context.Context) context.Context {
		fn()
		s.always(op, fn)
		return ctx
	}})
}

// largeScenarios show that large commands are atomic: another server writes before their commits.
var largeScenarios = map[string]func(s *testServer){
	"redis-counted-key-is-not-validated": valuesExceedAnAnswer,
	"redis-compared-key-is-not-compared": keysExceedATransaction,
	"redis-second-half-is-not-validated": readsExceedATransaction,
	"redis-watched-key-is-compared":      watchedKeyAmongMany,
	"redis-past-read-sees-the-present":   writerDoesNotStarveAReader,
}

func TestLargeCommands(t *testing.T) {
	for name, play := range largeScenarios {
		t.Run(name, func(t *testing.T) { play(start(t, Config{})) })
	}
}

func valuesExceedAnAnswer(s *testServer) {
	c, other, keys := s.dial(), s.another().dial(), each("{a}#", 0, 10)
	for _, key := range strings.Fields(keys) {
		c.do("SETRANGE "+key+" 999999 x", "1000000")
	}
	if got := c.ask("MGET" + keys + " {a}0 none"); len(got) != 11*1_000_001+len("[nil]") {
		s.t.Fatalf("MGET returns %d bytes: %.80q", len(got), got)
	}
	c.do("EXISTS"+keys+" {a}0 none", "11", "MSETNX"+each("{a}# v", 0, 10), "0")
	resume := s.pause("commit", c, "DEL"+keys+" {a}none")
	other.do("DEL {a}3", "1")
	resume()
	c.expect("9")
	c.do("EXISTS"+keys, "0")
}

// wideKey begins keys of which few exceed the bytes of keys in a transaction.
var wideKey = strings.Repeat("k", 4000)

const wideKeysThatFit = txn.MaxTransactionKeyBytes / 4000

func keysExceedATransaction(s *testServer) {
	const n = wideKeysThatFit/2 + 10 // each is read and written
	c, other := s.dial(), s.another().dial()
	c.do("MSET"+each(wideKey+"# v", 0, n), "OK")
	resume := s.pause("commit", c, "DEL"+each(wideKey+"#", 0, n))
	other.do("DEL "+wideKey+"7", "1")
	resume()
	c.expect(fmt.Sprint(n - 1))
}

// The value stays the same, but WATCH must notice the write.
func watchedKeyAmongMany(s *testServer) {
	const n = wideKeysThatFit/2 + 10
	c, other := s.dial(), s.dial()
	c.do("MSET"+each(wideKey+"# v", 0, n), "OK", "WATCH "+wideKey+"7", "OK", "MULTI", "OK", "DEL"+each(wideKey+"#", 0, n), "QUEUED")
	other.do("SET "+wideKey+"7 v", "OK")
	c.do("EXEC", "nil")
}

func readsExceedATransaction(s *testServer) {
	const n = wideKeysThatFit + 10
	c, other := s.dial(), s.another().dial()
	resume := s.pause("commit", c, "MGET"+each(wideKey+"#", 0, n)+" z")
	other.do("SET z new", "OK")
	resume()
	c.expect("[" + strings.Repeat("nil ", n) + "new]")
}

// Before each page, another server changes all values that the test looks at.
func writerDoesNotStarveAReader(s *testServer) {
	const n = 200
	c, other, text := s.dial(), s.another().dial(), strings.Repeat("v", 1000)
	c.do("HSET h"+each("f# "+text, 0, n), fmt.Sprint(n))
	pages := 0
	s.always("page", func() {
		if pages++; pages < 40 {
			other.ask("HSET h" + each(fmt.Sprintf("f# %03d%s", pages, text), 0, n))
		}
	})
	values := strings.Fields(strings.Trim(c.ask("HVALS h"), "[]"))
	if len(values) != n || len(slices.Compact(values)) != 1 || s.db.Stats().Conflicts != 1 {
		s.t.Fatalf("%d values, %d conflicts", len(values), s.db.Stats().Conflicts)
	}
}

func TestPopsShareTheirReads(t *testing.T) {
	s := start(t, Config{})
	c := s.dial()
	c.do("RPUSH q"+each("#", 0, 100), "100")
	var reads atomic.Int64
	s.always("get", func() { reads.Add(1) })
	if c.do("LPOP q", "0", "BRPOP q 0", "[q 99]", "LMOVE q done LEFT RIGHT", "1"); reads.Swap(0) != 4 {
		t.Error("a single pop reads more than its list and its element together, and the target")
	}
	c.send(slices.Repeat([]string{"RPOP q"}, 64)...)
	for i := range 64 {
		c.expect(fmt.Sprint(98 - i))
	}
	if n, transactions := reads.Load(), s.transactions.Load()-4; n > 2*transactions {
		t.Errorf("%d reads in %d transactions", n, transactions)
	}
}

// A shard has failed the reads of a batch. Only the commands that need it get the error.
func TestBatchRunsAgainWithoutAShard(t *testing.T) {
	s := start(t, Config{})
	var w resp.Writer
	var requests []*request
	for _, shard := range []uint32{0, 1, 0} {
		key := s.keyAt(shard)
		incr := call{data: command.Lookup([]byte("incr")), args: [][]byte{[]byte("incr"), []byte(key)}, keys: []string{key}}
		requests = append(requests, &request{w: &w, single: [1]call{incr}})
	}
	s.failOrRepeat(requests, &client.Error{Op: "get", Shard: 1, Kind: client.ErrUnavailable})
	if got := string(w.Buf); !strings.HasPrefix(got, ":1\r\n-UNAVAILABLE") || !strings.HasSuffix(got, "\n:2\r\n") {
		t.Errorf("%q", got)
	}
}
