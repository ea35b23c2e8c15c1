package redis

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/redis/internal/command"
	"github.com/anodekv/anode/client/redis/internal/resp"
)

// Another server writes between the read and the commit of a command. It runs again, with one
// reply.
func TestCommandIsOneTransaction(t *testing.T) {
	s := start(t, Config{})
	c, other := s.dial(), s.another().dial()
	resume := s.pause("commit", c, "APPEND k b")
	other.do("SET k a", "OK")
	resume()
	c.expect("2")
	c.do("GET k", "ab")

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
		writes, reads = append(writes, fmt.Sprintf("SETRANGE {a}%d 999999 x", i)), append(reads, fmt.Sprint("STRLEN {a}", i))
	}
	c.send(slices.Concat([]string{"MULTI"}, writes, []string{"EXEC"})...)
	c.expect(slices.Concat([]string{"OK"}, slices.Repeat([]string{"QUEUED"}, 9), []string{"ERR anode: ..."})...)
	c.do(reads[0], "0") // EXEC is never halved
	for _, commands := range [][]string{writes, reads} {
		c.send(commands...)
		c.expect(slices.Repeat([]string{"1000000"}, 9)...)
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

func TestSlowReadDoesNotStopItsShard(t *testing.T) {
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

// giveUp cancels the next operation of a kind as soon as the SDK has sent it.
func (s *testServer) giveUp(op string) {
	s.hook.Store(&hook{op, func(ctx context.Context) context.Context {
		ctx, cancel := context.WithCancel(ctx)
		go func() {
			defer cancel()
			for ctx.Err() == nil && s.db.Stats().InFlight == 0 {
				time.Sleep(time.Millisecond)
			}
		}()
		return ctx
	}})
}

func TestErrorsSayWhetherSomethingHappened(t *testing.T) {
	s := start(t, Config{})
	c := s.dial()
	c.do("SET k 1", "OK")
	s.cluster.Kill(t, 0)
	s.giveUp("commit")
	c.send("SET k 2", "SET k 3")
	c.expect("UNKNOWN ...", "UNKNOWN ...")
	if n := s.transactions.Load(); n != 2 {
		t.Errorf("a transaction with an unknown outcome ran again: %d transactions", n)
	}
	s.giveUp("get")
	c.do("GETDEL k", "UNAVAILABLE ...")
	s.giveUp("get")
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
