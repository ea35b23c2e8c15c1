package redis

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/anodetest"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/redis/internal/command"
	"github.com/anodekv/anode/redis/internal/resp"
)

// Another server writes between the read and the commit of a command. It is retried, with one
// reply.
func TestCommandIsOneTransaction(t *testing.T) {
	s := start(t, Config{})
	c, other := s.dial(), s.another().dial()
	resume := s.pause("commit", c, "APPEND k b")
	other.do("SET k a", "OK")
	resume()
	c.expect("2")
	c.do("GET k", "ab")
}

// The server must stay out of the fleet, whose watch would count, too.
func TestCommandTakesOneRoundTrip(t *testing.T) {
	s := start(t, Config{})
	c := s.dial()
	c.do("APPEND k a", "1")
	before := s.db.Stats().Operations
	c.do("SET k v", "OK", "GET k", "v")
	if n := s.db.Stats().Operations - before; n != 2 {
		t.Errorf("SET and GET took %d round trips", n)
	}
}

func TestPipelineIsOneTransaction(t *testing.T) {
	s := start(t, Config{})
	c, other, data, flag := s.dial(), s.another().dial(), s.keyAt(0), s.keyAt(1)
	c.send("SET "+data+" a", "INCR "+data, "GET "+data, "SET "+flag+" a", "NONSENSE", "PING")
	c.expect("OK", "ERR value is not an integer...", "a", "OK", "ERR unknown command...", "PONG")
	if n := s.transactions.Load(); n != 1 {
		t.Fatalf("%d transactions", n)
	}
	// Reads from two shards are validated.
	other.do("MSET "+data+" b "+flag+" b", "OK")
	resume := s.pause("commit", c, "GET "+flag, "GET "+data)
	other.do("MSET "+data+" c "+flag+" c", "OK")
	resume()
	c.expect("c", "c")
}

func TestLargePipelineIsHalved(t *testing.T) {
	s := start(t, Config{})
	c := s.dial()
	var writes, reads []string
	for i := range 9 {
		writes, reads = append(writes, fmt.Sprintf("SETRANGE {a}%d 1999999 x", i)), append(reads, fmt.Sprint("STRLEN {a}", i))
	}
	c.send(slices.Concat([]string{"MULTI"}, writes, []string{"EXEC"})...)
	c.expect(slices.Concat([]string{"OK"}, slices.Repeat([]string{"QUEUED"}, 9), []string{"ERR command exceeds maximum allowed size (the values of a transaction of 18000000 bytes, the limit is 16777216)"})...)
	c.do(reads[0], "0") // EXEC is never halved
	for _, commands := range [][]string{writes, reads} {
		c.send(commands...)
		c.expect(slices.Repeat([]string{"2000000"}, 9)...)
	}
}

// joined waits until the newest batch of a key has n requests.
func (s *testServer) joined(key string, n int) {
	s.t.Helper()
	s.await("the batch to grow", func() bool {
		s.batches.mu.Lock()
		defer s.batches.mu.Unlock()
		b := s.batches.byKey[key]
		return b != nil && len(b.requests) == n
	})
}

func TestCommandsOnOneKeyFormTheNextTransaction(t *testing.T) {
	s := start(t, Config{})
	s.batches.keyWait = time.Hour
	first, a, b, c, watcher := s.dial(), s.dial(), s.dial(), s.dial(), s.dial()
	watcher.do("WATCH n", "OK", "MULTI", "OK", "INCR n", "QUEUED")
	resume := s.pause("commit", first, "INCR n")
	a.send("INCR n", "INCR n")
	s.joined("n", 2)
	b.send("SET n 10")
	s.joined("n", 3)
	c.send("INCR n")
	s.joined("n", 4)
	watcher.send("EXEC") // it has a condition, so it stays alone
	s.joined("n", 1)
	resume()
	first.expect("1")
	a.expect("2", "3")
	b.expect("OK")
	c.expect("11")
	watcher.expect("nil")
	if n, retries := s.transactions.Load(), s.db.Stats().Retries; n != 3 || retries != 0 {
		t.Errorf("%d transactions, %d retries", n, retries)
	}
}

func TestASlowReadDoesNotStopItsShard(t *testing.T) {
	s := start(t, Config{})
	slow := s.dial()
	resume := s.pause("get", slow, "GET {a}1")
	s.dial().do("SET {a}1 x", "OK", "GET {a}1", "x")
	resume()
	slow.expect("x")
}

// Each client gets its own replies from shared transactions, and no increment is lost.
func TestManyClients(t *testing.T) {
	s := start(t, Config{})
	servers := []*testServer{s, s.another()}
	var wg sync.WaitGroup
	for i := range 12 {
		c := servers[i%2].dial()
		wg.Go(func() {
			for n := range 20 {
				c.do(fmt.Sprintf("SET own%d %d.%d", i, i, n), "OK", fmt.Sprint("GET own", i), fmt.Sprintf("%d.%d", i, n))
				c.send(fmt.Sprint("INCR n", i%3), fmt.Sprint("INCR n", (i+1)%3))
				c.expect("...", "...")
			}
		})
	}
	wg.Wait()
	s.dial().do("MGET n0 n1 n2", "[160 160 160]")
	if n := len(s.batches.byKey) + len(s.batches.byShard); n > 0 {
		t.Errorf("%d batches are left", n)
	}
}

// giveUp cancels the next n operations of a kind before they begin.
func (s *testServer) giveUp(op string, n int) {
	s.hook.Store(&hook{op, func(ctx context.Context) context.Context {
		if n > 1 {
			s.giveUp(op, n-1)
		}
		ctx, cancel := context.WithCancel(ctx)
		cancel()
		return ctx
	}})
}

func TestHalvedPipelineStopsAtAFailure(t *testing.T) {
	s := start(t, Config{})
	var own, other resp.Writer
	incr := [1]call{{data: command.Lookup([]byte("incr")), args: [][]byte{[]byte("incr"), []byte("n")}}}
	s.giveUp("update", 2) // the whole batch and its first request
	s.submit([]request{{w: &own, single: incr}, {w: &own, single: incr}, {w: &other, single: incr}}, nil)
	if strings.Count(string(own.Buf), "-UNAVAILABLE") != 2 || string(other.Buf) != ":1\r\n" {
		t.Errorf("%q, %q", own.Buf, other.Buf)
	}
}

const longValue = 900

// lossyConn loses the datagrams that can hold a longValue once onLoss is set.
type lossyConn struct {
	transport.Conn
	onLoss atomic.Pointer[context.CancelFunc]
}

func (c *lossyConn) Send(batch []transport.Datagram) error {
	isLong := func(d transport.Datagram) bool { return len(d.Data) > longValue }
	if onLoss := c.onLoss.Load(); onLoss != nil && slices.ContainsFunc(batch, isLong) {
		(*onLoss)()
		return nil
	}
	return c.Conn.Send(batch)
}

func TestErrorsSayWhetherSomethingHappened(t *testing.T) {
	udp, err := transport.ListenUDP(netip.MustParseAddrPort("0.0.0.0:0"), transport.Options{})
	if err != nil {
		t.Fatal(err)
	}
	cluster, lossy := anodetest.Start(t, anodetest.Nodes(1)), &lossyConn{Conn: udp}
	sdk := cluster.Config()
	sdk.Conn = lossy
	s := startWith(t, cluster, sdk, Config{})
	c := s.dial()
	c.do("SET k 1", "OK")
	s.hook.Store(&hook{"commit", func(ctx context.Context) context.Context {
		ctx, cancel := context.WithCancel(ctx)
		lossy.onLoss.Store(&cancel)
		return ctx
	}})
	c.send("SET k 2", "SET k "+strings.Repeat("3", longValue))
	c.expect("UNKNOWN ...", "UNKNOWN ...")
	if n := s.transactions.Load(); n != 2 {
		t.Errorf("a transaction with an unknown outcome ran again: %d transactions", n)
	}
	s.giveUp("get", 1)
	c.do("GETDEL k", "UNAVAILABLE ...")
	s.giveUp("get", 1)
	c.do("WATCH k", "UNAVAILABLE ...", "MULTI", "OK", "SET k 4", "QUEUED", "EXEC", "EXECABORT ...")

	lost := &client.Error{Kind: client.ErrOutcomeUnknown, Cause: client.ErrDataLoss, Context: context.DeadlineExceeded}
	if got := errorReply(lost); !strings.HasPrefix(got, "UNKNOWN ") {
		t.Error(got)
	}
}

// A command whose connection breaks takes effect. If the client sends it again, it counts twice.
func TestResentCommandCountsTwice(t *testing.T) {
	s := start(t, Config{})
	c := s.dial()
	resume := s.pause("commit", c, "INCR n")
	c.Close()
	resume()
	s.await("the end of the connection", func() bool { return len(s.connections()) == 0 })
	s.dial().do("INCR n", "2")
}

func TestPanicFailsOneCommand(t *testing.T) {
	s := start(t, Config{})
	var w resp.Writer
	incr := call{data: command.Lookup([]byte("incr")), args: [][]byte{[]byte("incr"), []byte("n")}}
	broken := call{data: &command.Command{}} // it has no function
	s.submit([]request{{w: &w, single: [1]call{incr}}, {w: &w, single: [1]call{broken}}, {w: &w, single: [1]call{incr}}}, nil)
	if got := string(w.Buf); !strings.HasPrefix(got, ":1\r\n-ERR internal error") || !strings.HasSuffix(got, "\n:2\r\n") {
		t.Errorf("%q", got)
	}
}

func TestAReadOfManyKeysJoinsNoBatch(t *testing.T) {
	s := start(t, Config{})
	c := s.dial()
	resume := s.pause("get", c, "EXISTS"+strings.Repeat(" k", maxBatch+1))
	s.batches.mu.Lock()
	if n := len(s.batches.byShard); n > 0 {
		t.Errorf("%d batches", n)
	}
	s.batches.mu.Unlock()
	resume()
	c.expect("0")
}
