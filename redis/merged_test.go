package redis

import (
	"bytes"
	"fmt"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anodekv/anode/client/anodetest"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

// mergedConn counts the requests of merged transactions that use a key with some text in it.
type mergedConn struct {
	transport.Conn
	text  []byte
	count atomic.Int32
}

func (c *mergedConn) Send(batch []transport.Datagram) error {
	for _, d := range batch {
		for rest := d.Data; len(rest) > 0; {
			f, _, next, err := wire.Parse(rest)
			if err != nil {
				break
			}
			c.look(&f)
			rest = next
		}
	}
	return c.Conn.Send(batch)
}

func (c *mergedConn) look(f *wire.Frame) {
	var submit txn.Submit
	var prepare twopc.Prepare
	switch {
	case f.Kind == wire.KindSubmit && txn.SubmitBody.Decode(f.Body, &submit) == nil:
		c.add(&submit.Work, submit.Parts)
	case f.Kind == wire.KindPrepare && twopc.PrepareBody.Decode(f.Body, &prepare) == nil:
		c.add(&prepare.Work, prepare.Parts)
	}
}

func (c *mergedConn) add(work *txn.Work, parts txn.Parts) {
	hasText := slices.ContainsFunc(work.Reads, func(r txn.Read) bool { return bytes.Contains(r.Key, c.text) }) ||
		slices.ContainsFunc(work.Writes, func(w txn.Write) bool { return bytes.Contains(w.Key, c.text) })
	if len(parts) > 0 && slices.Min(parts) < slices.Max(parts) && hasText {
		c.count.Add(1)
	}
}

// crowd is a server with enough clients for the SDK to merge their transactions.
type crowd struct {
	*testServer
	clients []*testClient
	merged  *mergedConn
}

func startCrowd(t *testing.T, text string) *crowd {
	t.Parallel()
	udp, err := transport.ListenUDP(netip.MustParseAddrPort("127.0.0.1:0"), transport.Options{})
	if err != nil {
		t.Fatal(err)
	}
	cluster, c := anodetest.Start(t, anodetest.Nodes(1)), &crowd{merged: &mergedConn{Conn: udp, text: []byte(text)}}
	sdk := cluster.Config()
	sdk.Conn = c.merged
	c.testServer = startWith(t, cluster, sdk, Config{})
	for range 40 {
		c.clients = append(c.clients, c.dial())
	}
	return c
}

// untilMerged repeats a round until keys with the text have been in several merged transactions.
// Each round checks its replies.
func (c *crowd) untilMerged(round func(n int)) {
	c.t.Helper()
	for n, began := 1, time.Now(); c.merged.count.Load() < 4; n++ {
		if time.Since(began) > 2*time.Minute {
			c.t.Fatalf("the SDK has merged %d transactions in %d rounds", c.merged.count.Load(), n)
		}
		round(n)
	}
}

// A changed key fails the EXEC that has watched it, and none of those that were merged with it.
func TestMergedExecKeepsItsCondition(t *testing.T) {
	s := startCrowd(t, "loser")
	other := s.another().dial()
	loser := s.dial()
	s.untilMerged(func(n int) {
		for i, c := range s.clients {
			c.send(fmt.Sprint("WATCH w", i), "MULTI", fmt.Sprint("INCR n", i))
		}
		for _, c := range s.clients {
			c.expect("OK", "OK", "QUEUED")
		}
		executing, loses := s.clients, n%3 == 0 // with more conflicts the SDK would stop merging
		if loses {
			loser.do("WATCH changed", "OK", "MULTI", "OK", "INCR loser", "QUEUED")
			other.do("SET changed v", "OK")
			executing = slices.Insert(slices.Clone(s.clients), len(s.clients)/2, loser)
		}
		for _, c := range executing {
			c.send("EXEC")
		}
		for _, c := range s.clients {
			c.expect(fmt.Sprintf("[%d]", n))
		}
		if loses {
			loser.expect("nil")
			other.do("GET loser", "nil")
		}
	})
}

// Each part of a merged transaction keeps its own expiry, and serves its own blocked client.
func TestMergedWritesKeepExpiryAndWakeClients(t *testing.T) {
	s := startCrowd(t, "list")
	pushers, poppers := s.clients[:20], s.clients[20:]
	s.untilMerged(func(n int) {
		for i, c := range poppers {
			c.send(fmt.Sprintf("BLPOP list%d 0", i))
		}
		for i, c := range pushers {
			set := fmt.Sprintf("SET {list%d}k v", i)
			if i%2 == 1 {
				set += fmt.Sprint(" EXAT ", 4_000_000_000+100*n+i)
			}
			c.send(set, fmt.Sprintf("RPUSH list%d %d.%d", i, i, n))
		}
		for i, c := range pushers {
			c.expect("OK", "1")
			poppers[i].expect(fmt.Sprintf("[list%d %d.%d]", i, i, n))
			c.do(fmt.Sprintf("EXPIRETIME {list%d}k", i), []string{"-1", fmt.Sprint(4_000_000_000 + 100*n + i)}[i%2])
		}
	})
}

// Subscribers at two servers get each message and each event of merged transactions once, in the
// same order.
func TestMergedMessagesHaveOneOrder(t *testing.T) {
	s := startCrowd(t, "news")
	channels := []string{"news", "__keyevent@0__:incrby"}
	var subscribers [2][]*testClient // by channel
	for _, server := range []*testServer{s.testServer, s.another()} {
		for i, channel := range channels {
			c := server.dial()
			c.do("CONFIG SET notify-keyspace-events E$", "OK", "SUBSCRIBE "+channel, "[subscribe ...")
			subscribers[i] = append(subscribers[i], c)
		}
	}
	s.untilMerged(func(n int) {
		var want [2][]string
		for i, c := range s.clients {
			key := fmt.Sprintf("k%d.%d", n, i)
			c.send("INCR "+key, "PUBLISH news "+key)
			for j, channel := range channels {
				want[j] = append(want[j], fmt.Sprintf("[message %s %s]", channel, key))
			}
		}
		for _, c := range s.clients {
			c.expect("1", "2")
		}
		for j, pair := range subscribers {
			var got []string
			for range want[j] {
				got = append(got, pair[0].read())
			}
			pair[1].expect(got...)
			if slices.Sort(want[j]); !slices.Equal(slices.Sorted(slices.Values(got)), want[j]) {
				t.Fatalf("round %d: %q", n, got)
			}
		}
	})
}
