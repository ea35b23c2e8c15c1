package redis

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
)

func TestDollarMeansTheMomentOfTheCall(t *testing.T) {
	s := start(t, Config{})
	other := s.another().dial()
	other.do("XADD s 1-1 old 1", "1-1")
	reader, future := s.block("XREAD BLOCK 0 STREAMS none s $ $"), s.block("XREAD BLOCK 0 STREAMS s 5")
	other.do("XADD s 2-1 new 2", "2-1")
	reader.expect("[[s [[2-1 [new 2]]]]]")
	other.do("DEL s", "1", "SET s v", "OK", "DEL s", "1", "XADD s 6-1 newer 3", "6-1")
	future.expect("[[s [[6-1 [newer 3]]]]]")
	other.do("XREAD BLOCK 1 STREAMS s $", "nil", "XREAD STREAMS s $", "nil", "XREAD BLOCK -1 STREAMS s $", "ERR timeout is negative")
}

// countPages counts the next pages of scans that a server requests.
func (s *testServer) countPages() *atomic.Int64 {
	var n atomic.Int64
	h := &hook{op: "page"}
	h.fn = func(ctx context.Context) context.Context {
		n.Add(1)
		s.hook.Store(h)
		return ctx
	}
	s.hook.Store(h)
	return &n
}

func TestOneReadServesAllReadersOfAStream(t *testing.T) {
	s := start(t, Config{})
	s.blocked.queues["s"] = &queue{followed: true}
	c := s.dial()
	var readers []*testClient
	for range maxWoken {
		s.block("XREAD BLOCK 0 STREAMS s 9") // they must not hide those behind them
		readers = append(readers, s.block("XREAD BLOCK 0 STREAMS s $"))
	}
	resp3 := s.dial()
	resp3.ask("HELLO 3")
	resp3.send("PING", "XREAD BLOCK 0 STREAMS s $")
	resp3.expect("PONG")
	pages := s.countPages()
	c.do("XADD s 1-1 a b", "1-1")
	for _, r := range readers {
		r.expect("[[s [[1-1 [a b]]]]]")
	}
	resp3.expect("%[s [[1-1 [a b]]]]")
	if n := pages.Load(); n != 2 {
		t.Errorf("%d scans, want one for each version of the protocol", n)
	}
}

func TestBlockedConsumers(t *testing.T) {
	s := start(t, Config{})
	other := s.another().dial()
	consumer := func(name string) *testClient {
		return s.block("XREADGROUP GROUP g " + name + " COUNT 1 BLOCK 0 STREAMS s >")
	}
	other.do("XGROUP CREATE s g $ MKSTREAM", "OK")
	a, b, c := consumer("a"), consumer("b"), consumer("c")
	other.do("XADD s 1-1 job 1", "1-1", "XADD s 2-1 job 2", "2-1")
	a.expect("[[s [[1-1 [job 1]]]]]")
	b.expect("[[s [[2-1 [job 2]]]]]")
	other.do("XPENDING s g", "[2 1-1 2-1 [[a 1] [b 1]]]", "XGROUP SETID s g 1-1", "OK")
	c.expect("[[s [[2-1 [job 2]]]]]")
	for change, reply := range map[string]string{"XGROUP DESTROY s g": "NOGROUP ...", "DEL s": "UNBLOCKED ...", "SET s v": "UNBLOCKED ..."} {
		other.all("DEL s", "XGROUP CREATE s g $ MKSTREAM")
		waiting := consumer("a")
		other.ask(change)
		waiting.expect(reply)
	}
}

func TestStreamsInScriptsAndMulti(t *testing.T) {
	c := start(t, Config{}).dial()
	const script = "EVAL return(redis.pcall(unpack(ARGV))) 0 "
	c.do(script+"xadd s 1-1 a b", "1-1", script+"xread streams s 0", "[[s [[1-1 [a b]]]]]",
		script+"xread block 0 streams s $", "ERR xread command is not allowed with BLOCK option from scripts",
		"MULTI", "OK", "XREAD BLOCK 0 STREAMS s $", "QUEUED", "XADD s MAXLEN ~ 10 2-1 a b", "QUEUED", "EXEC", "[nil 2-1]",
		"COMMAND GETKEYS XREADGROUP GROUP streams streams STREAMS a b 0 0", "[a b]")
}

// Consumers at two servers get each entry once.
func TestEachEntryIsDeliveredOnce(t *testing.T) {
	s := start(t, Config{})
	servers, c := []*testServer{s, s.another()}, s.dial()
	c.do("XGROUP CREATE s g $ MKSTREAM", "OK")
	const clients, each = 4, 10
	added, taken := make(chan string), make(chan string)
	for i := range clients {
		producer, worker := servers[i%2].dial(), servers[i/2].dial()
		go func() {
			for range each {
				added <- "[[s [[" + producer.ask("XADD s * a b") + " [a b]]]]]"
			}
		}()
		go func() {
			for range each {
				taken <- worker.ask(fmt.Sprintf("XREADGROUP GROUP g c%d COUNT 1 BLOCK 0 STREAMS s >", i))
			}
		}()
	}
	balance := map[string]int{}
	for range 2 * clients * each {
		select {
		case entry := <-added:
			balance[entry]++
		case entry := <-taken:
			balance[entry]--
		}
	}
	for entry, n := range balance {
		if n != 0 || len(balance) != clients*each {
			t.Fatalf("%s has the balance %d, among %d entries", entry, n, len(balance))
		}
	}
	c.do("XPENDING s g", fmt.Sprint("[", clients*each, " ..."))
}

// XADD reads the root and commits. With "~", one in a hundred also scans.
func TestXAddSeldomReadsEntries(t *testing.T) {
	s := start(t, Config{})
	c, pages := s.dial(), s.countPages()
	for range 9 {
		c.send("MULTI")
		for range 50 {
			c.send("XADD s MAXLEN ~ 120 * event added")
		}
		for c.send("EXEC"); c.read()[0] != '['; {
			continue
		}
	}
	c.do("XLEN s", "150")
	if n := pages.Load(); n != 3 {
		t.Errorf("%d scans for 450 entries", n)
	}
	if n, err := s.db.Count(t.Context(), "\x00e"); n != 150 || err != nil {
		t.Errorf("%d entries are stored: %v", n, err)
	}
}
