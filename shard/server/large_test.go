package server_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/topology"
)

// large returns a large value that depends on the seed.
func large(seed uint64, bytes int) []byte {
	rng, v := rand.New(rand.NewPCG(seed, 1)), make([]byte, bytes)
	for i := range v {
		v[i] = byte(rng.Uint32())
	}
	return v
}

// Values of 1 MiB are written and read while a node is killed and restarted. None is lost.
func TestLargeValuesOutliveANode(t *testing.T) {
	t.Parallel()
	layout := layOut(3, 1, 3)
	c := startCluster(t, layout, bothKeys)
	db, ctx := c.open(), within(t, 2*patience)
	const rounds = largeRounds
	killed := ""
	for i := range uint64(rounds) {
		switch i {
		case rounds / 3:
			killed = c.leader(0)
			c.stop(killed)
		case 2 * rounds / 3:
			c.start(killed) // without its memory: it copies the state
		}
		key, value := fmt.Sprint("large", i), large(i, txn.BasicValueBytes)
		if err := db.Put(ctx, key, value); err != nil {
			t.Fatalf("put %d: %v", i, err)
		}
		if got, err := db.Get(ctx, key); err != nil || !bytes.Equal(got, value) {
			t.Fatalf("get %d: %d bytes, %v", i, len(got), err)
		}
	}
	c.recovered(killed)
	c.stop(c.leader(0)) // the one that has copied is needed now
	other := c.open()
	for i := range uint64(rounds) {
		if got, err := other.Get(ctx, fmt.Sprint("large", i)); err != nil || !bytes.Equal(got, large(i, txn.BasicValueBytes)) {
			t.Errorf("value %d: %d bytes, %v", i, len(got), err)
		}
	}
	n := 0
	for pair, err := range other.Begin().Scan(ctx, client.ScanOptions{Prefix: "large"}) {
		if err != nil || len(pair.Value) != txn.BasicValueBytes {
			t.Fatalf("scan: %d bytes, %v", len(pair.Value), err)
		}
		n++
	}
	if n != rounds {
		t.Errorf("a scan finds %d of %d", n, rounds)
	}
}

// A transaction over all shards can write and read eight values of 1 MiB. One byte more is refused
// before anything is sent.
func TestTheLargestTransaction(t *testing.T) {
	layout := layOut(3, 3, 3)
	c := newCalmCluster(t, layout)
	c.startAll()
	db, ctx := c.open(), within(t, largePatience)
	for _, one := range []bool{false, true} { // over all shards, and in one
		var keys []string
		for i := range uint64(txn.BasicTransactionBytes / txn.BasicValueBytes) {
			g := topology.ID(i % 3)
			if one {
				g = 0
			}
			keys = append(keys, keyIn(layout, g, fmt.Sprint("t", one, i)))
		}
		if err := db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
			for i, key := range keys {
				if err := tx.Put(ctx, key, large(uint64(i), txn.BasicValueBytes)); err != nil {
					return err
				}
			}
			return nil
		}); err != nil {
			t.Fatal(err)
		}
		values, err := db.Begin().GetAll(ctx, keys...)
		if err != nil {
			t.Fatal(err)
		}
		for i, v := range values {
			if !bytes.Equal(v, large(uint64(i), txn.BasicValueBytes)) {
				t.Errorf("value %d: %d bytes", i, len(v))
			}
		}
	}
	tooLarge(ctx, t, db)
}

func tooLarge(ctx context.Context, t *testing.T, db *client.Client) {
	t.Helper()
	tx, value := db.Begin(), large(1, txn.MaxValueBytes)
	for i := range txn.MaxTransactionBytes / txn.MaxValueBytes {
		if err := tx.Put(ctx, fmt.Sprint("above", i), value); err != nil {
			t.Fatal(err)
		}
	}
	if err := tx.Put(ctx, "above", []byte("1")); !errors.Is(err, client.ErrTooLarge) {
		t.Errorf("the write that passes the limit: %v", err)
	}
	err := tx.Commit(ctx)
	var limit *txn.LimitError
	if !errors.Is(err, client.ErrTooLarge) || !errors.As(err, &limit) || limit.Limit != txn.MaxTransactionBytes {
		t.Errorf("%v", err)
	}
	for i := range txn.MaxTransactionBytes / txn.MaxValueBytes {
		if _, err := db.Get(ctx, fmt.Sprint("above", i)); !errors.Is(err, client.ErrNotFound) {
			t.Errorf("something of it was applied: %v", err)
		}
	}
}

// Strangers connect to the TCP ports. They send noise, nothing, or the start of a large frame.
// Clients do not notice.
func TestStrangersAtTheStreams(t *testing.T) {
	layout := layOut(3, 1, 3)
	c := startCluster(t, layout, bothKeys)
	db, ctx := c.open(), within(t, patience)
	stop := make(chan struct{})
	var wg sync.WaitGroup
	for _, n := range layout.Nodes {
		wg.Go(func() {
			molest(net.JoinHostPort(n.Host, strconv.Itoa(int(n.Port)+1)), stop)
		})
	}
	for i := range uint64(10) {
		key, value := fmt.Sprint("k", i), large(i, txn.BasicValueBytes)
		if err := db.Put(ctx, key, value); err != nil {
			t.Fatal(err)
		}
		if got, err := db.Get(ctx, key); err != nil || !bytes.Equal(got, value) {
			t.Fatalf("%d bytes, %v", len(got), err)
		}
	}
	close(stop)
	wg.Wait()
}

// molest opens connections and sends noise, nothing, or the start of a frame.
func molest(addr string, stop <-chan struct{}) {
	var open []net.Conn
	defer func() {
		for _, c := range open {
			c.Close()
		}
	}()
	for i := 0; ; i++ {
		select {
		case <-stop:
			return
		case <-time.After(5 * time.Millisecond):
		}
		c, err := net.Dial("tcp", addr)
		if err != nil {
			continue
		}
		if open = append(open, c); len(open) > 100 {
			open[0].Close()
			open = open[1:]
		}
		if i%2 == 0 {
			_, _ = io.WriteString(c, "GET / HTTP/1.1\r\nHost: example.org\r\n\r\n")
		}
	}
}

// Many clients read the largest possible results at the same time. All get their answers in turn,
// and no answer is dropped.
func TestSlowManyLargeReadsAreAllAnswered(t *testing.T) {
	c := startCluster(t, layOut(1, 1, 1), bothKeys)
	db, ctx := c.open(), within(t, largePatience)
	var keys []string
	for i := range uint64(txn.BasicTransactionBytes / txn.BasicValueBytes) {
		keys = append(keys, fmt.Sprint("large", i))
		if err := db.Put(ctx, keys[i], large(i, txn.BasicValueBytes)); err != nil {
			t.Fatal(err)
		}
	}
	var wg sync.WaitGroup
	for range largeReaders {
		wg.Go(func() {
			if values, err := db.GetMulti(ctx, keys...); err != nil || len(values) != len(keys) {
				t.Errorf("%d values: %v", len(values), err)
			}
		})
	}
	wg.Wait()
	if s := c.status("n0", 0); s.Counters.Dropped+s.Transport.SendDrops > 0 {
		t.Errorf("%d and %d answers were dropped", s.Counters.Dropped, s.Transport.SendDrops)
	}
}

// BenchmarkLargeTransactions commits 200,000 keys at a time, with the default timeouts, and counts
// the changes of leaders.
func BenchmarkLargeTransactions(b *testing.B) {
	for _, shards := range []int{1, 4} {
		b.Run(fmt.Sprint("shards=", shards), func(b *testing.B) {
			c := newCluster(b, layOut(3, shards, 3), bothKeys)
			c.timing = paxos.DefaultTiming()
			c.startAll()
			views := func() (sum int) {
				for g := range topology.ID(shards) {
					sum += int(c.status(c.leader(g), g).Promised)
				}
				return sum
			}
			db, before := c.open(), views()
			for b.Loop() {
				tx, ctx := db.Begin(), within(b, patience)
				for range 200_000 {
					_ = tx.Put(ctx, fmt.Sprintf("%080d", rand.Uint64()), []byte("v")) // Commit reports it
				}
				if err := tx.Commit(ctx); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(views()-before), "elections")
		})
	}
}
