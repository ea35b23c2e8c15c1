package command

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/anodetest"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/redis/internal/encoding"
	"github.com/anodekv/anode/txn"
)

// cost is what commands have read from the shards.
type cost struct{ trips, keys, bytes int }

// meter counts the answers to reads and scans. An answer that arrives twice counts once.
type meter struct {
	transport.Conn
	mu   sync.Mutex
	seen map[uint64]bool
	sum  cost
}

func (m *meter) Recv(into []transport.Datagram, wait time.Duration) (int, error) {
	n, err := m.Conn.Recv(into, wait)
	for _, d := range into[:n] {
		for f, _, rest, bad := wire.Parse(d.Data); bad == nil; f, _, rest, bad = wire.Parse(rest) {
			var read txn.ReadReply
			var page txn.ScanReply
			switch {
			case f.Kind == wire.KindReadReply && txn.ReadReplyBody.Decode(f.Body, &read) == nil:
				m.add(read.Nonce, len(read.Values), len(f.Body))
			case f.Kind == wire.KindScanReply && txn.ScanReplyBody.Decode(f.Body, &page) == nil:
				m.add(page.Nonce, len(page.Pairs), len(f.Body))
			}
		}
	}
	return n, err
}

func (m *meter) add(nonce uint64, keys, bytes int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.seen[nonce] {
		m.seen[nonce], m.sum.keys, m.sum.bytes = true, m.sum.keys+keys, m.sum.bytes+bytes
	}
}

// metered is a harness with a second store, whose costs it measures.
type metered struct {
	*harness
	measured *harness
	meter    *meter
}

func startMetered(t *testing.T) *metered {
	t.Parallel()
	cluster := anodetest.Start(t, anodetest.Nodes(1), anodetest.Shards(1))
	open := func(conn transport.Conn) *harness {
		cfg := cluster.Config()
		cfg.ReservedKeys, cfg.Conn = true, conn
		db, err := client.Open(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { db.Close() })
		h := &harness{Store: New(db), t: t}
		return h
	}
	m := &metered{harness: open(nil)}
	udp, err := transport.ListenUDP(netip.MustParseAddrPort("127.0.0.1:0"), transport.Options{})
	m.must(err)
	m.meter = &meter{Conn: udp, seen: map[uint64]bool{}}
	m.measured = open(m.meter)
	return m
}

// costOf runs commands one by one, and requires their replies.
func (m *metered) costOf(n int, command func(i int) (line, reply string)) cost {
	before := m.measured.db.Stats().Operations
	for i := range n {
		m.measured.want(command(i))
	}
	m.meter.mu.Lock()
	defer m.meter.mu.Unlock()
	sum := m.meter.sum
	sum.trips, m.meter.sum = int(m.measured.db.Stats().Operations-before), cost{}
	return sum
}

func member(rank int) string { return fmt.Sprintf("user:%07d", rank) }

// fill adds members in random order. The score of each is its rank times step.
func (h *harness) fill(key string, n, step int) {
	var line strings.Builder
	for i, rank := range rand.New(rand.NewPCG(5, 6)).Perm(n) {
		if fmt.Fprint(&line, " ", rank*step, " ", member(rank)); (i+1)%2000 == 0 || i+1 == n {
			h.run("zadd " + key + line.String())
			line.Reset()
		}
	}
}

// wantCheapRanks bounds the costs of commands on the set "large", and on 1,000 members.
func (m *metered) wantCheapRanks(large, step int) {
	m.fill("small", 1000, step)
	forms := map[string]func(key string, n, i int) (line, reply string){
		"zrank": func(key string, _, i int) (string, string) { return "zrank " + key + " " + member(i), fmt.Sprint(i) },
		"zrevrank": func(key string, n, i int) (string, string) {
			return "zrevrank " + key + " " + member(i), fmt.Sprint(n - 1 - i)
		},
		"zrange": func(key string, _, i int) (string, string) {
			return fmt.Sprint("zrange ", key, " ", i, " ", i+9), member(i) + " * " + member(i+9)
		},
		"count": func(key string, _, i int) (string, string) {
			if step == 0 {
				return "zlexcount " + key + " [" + member(i/3) + " (" + member(i), fmt.Sprint(i - i/3)
			}
			return fmt.Sprint("zcount ", key, " ", i/3, " (", i), fmt.Sprint(i - i/3)
		},
		"limit": func(key string, n, i int) (string, string) {
			if step == 0 {
				return fmt.Sprint("zrevrangebylex ", key, " + - limit ", i, " 1"), member(n - 1 - i)
			}
			return fmt.Sprint("zrangebyscore ", key, " 5 inf limit ", i, " 1"), member(5 + i)
		},
	}
	for name, form := range forms {
		const times = 20
		measure := func(key string, n int) cost {
			r := rand.New(rand.NewPCG(7, 8))
			return m.costOf(times, func(int) (string, string) { return form(key, n, r.IntN(n-10)) })
		}
		a, b := measure("small", 1000), measure("large", large)
		m.t.Logf("%d times %s: %+v at 1000 members, %+v at %d", times, name, a, b, large)
		keys := 4 // a root, a score and nodes of the index, but no member
		if name == "zrange" || name == "limit" {
			keys = 100
		} else if step == 0 && name == "count" {
			keys += 2 // the first and the last member
		}
		if a.keys < times || max(a.trips, b.trips) > 7*times || max(a.keys, b.keys) > keys*times || max(a.bytes, b.bytes) > 6000*times {
			m.t.Errorf("%s is too costly", name)
		}
	}
}

// wantLargeRemovals removes all members of "large" but the first and the last with each command.
func (m *metered) wantLargeRemovals(n, step int) {
	ctx, prefix := m.t.Context(), m.rootOf("large").Elements()
	before, err := m.db.Scan(ctx, client.ScanOptions{Prefix: prefix, Start: prefix + allScores.end})
	m.must(err)
	root, err := m.db.Get(ctx, "large")
	m.must(err)
	byBounds := fmt.Sprint("zremrangebyscore large 1 ", n-2)
	if step == 0 {
		byBounds = "zremrangebylex large (" + member(0) + " (" + member(n-1)
	}
	for _, lines := range [][]string{
		{"zremrangebyrank large 1 -2"},
		{fmt.Sprint("zpopmin large ", n-1), "zadd large 0 " + member(0)},
		{byBounds},
	} {
		// The members still have their keys, so this takes back the removal before.
		m.must(m.db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
			for _, pair := range append(before, client.Pair{Key: "large", Value: root}) {
				m.must(tx.Put(ctx, pair.Key, pair.Value))
			}
			return tx.Delete(ctx, prefix+encoding.AtRemovals)
		}))
		m.want("zcard large", fmt.Sprint(n))
		if reply := m.run(lines...)[0]; reply != fmt.Sprintf(":%d\r\n", n-2) && !strings.HasPrefix(reply, fmt.Sprintf("*%d\r\n", 2*n-2)) {
			m.t.Fatalf("%s: %.100q", lines[0], reply)
		}
		m.want("zscore large "+member(n/2), "")
		if c := m.costOf(1, func(int) (string, string) { return "zrange large 0 -1", member(0) + " " + member(n-1) }); c.keys > 10 {
			m.t.Errorf("after %s, reading two members costs %+v", lines[0], c)
		}
	}
	m.tidyUp()
	m.wantTidy("large")
}

// The set has the stored form of 7e64ab8 at first.
func testALargeOldSet(t *testing.T, n int) {
	m := startMetered(t)
	finish := m.withoutIndexes()
	m.fill("large", n, 1)
	finish()
	m.tidyUp()
	m.wantCheapRanks(n, 1)
	m.wantLargeRemovals(n, 1)
}

func testALargeSetOfEqualScores(t *testing.T, n int) {
	m := startMetered(t)
	m.fill("large", n, 0)
	m.wantCheapRanks(n, 0)
	m.wantLargeRemovals(n, 0)
}

func TestALargeOldSet(t *testing.T)           { testALargeOldSet(t, 10_000) }
func TestALargeSetOfEqualScores(t *testing.T) { testALargeSetOfEqualScores(t, 10_000) }

// Without an index, each of these commands takes three round trips and reads two keys.
func TestAnIndexCostsAQueueLittle(t *testing.T) {
	m := startMetered(t)
	for key, n := range map[string]int{"small": 100, "large": 6000} {
		const commands = 384
		m.fill(key, n, 1)
		c := m.costOf(commands, func(i int) (string, string) {
			switch jobs := i / 4 * 2; i % 4 {
			case 0:
				return "zpopmin " + key, member(jobs) + " *"
			case 1:
				return "zrem " + key + " " + member(jobs+1), "1"
			default:
				return fmt.Sprint("zadd ", key, " ", n+jobs+i%2, " ", member(n+jobs+i%2)), "1"
			}
		})
		t.Logf("%d commands at %d members: %+v", commands, n, c)
		if key == "small" && (c.trips > 3*commands || c.keys > 2*commands) || c.trips > 3*commands*21/20 || c.keys > 5*commands {
			t.Errorf("a queue of %d members is too costly", n)
		}
	}
}

// A range by name first fetches the lowest member, as a page of one key of the same range.
func TestARangeByNameTakesOneFurtherPage(t *testing.T) {
	m := startMetered(t)
	m.fill("z", 200, 0) // the meter has no TCP for a larger page
	c := m.costOf(1, func(int) (string, string) { return "zrangebylex z - +", member(0) + " * " + member(199) })
	if c.trips > 4 { // the root, the two ends, the rest, and the commit
		t.Errorf("%+v", c)
	}
}
