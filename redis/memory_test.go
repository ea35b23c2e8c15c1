package redis

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/anodekv/anode/redis/internal/budget"
)

// startWithin starts a server with a budget. At the end of the test all of it must be free.
func startWithin(t testing.TB, bytes int) *testServer {
	memory := budget.New(bytes)
	t.Cleanup(func() {
		if n := memory.Used(); n != 0 {
			t.Errorf("%d bytes of the budget are not given back", n)
		}
	})
	s := start(t, Config{})
	s.mu.Lock()
	defer s.mu.Unlock()
	s.budget, s.store.Budget = memory, memory
	return s
}

// A pipe has no buffers, so the server must take all commands before the client reads a reply.
func TestRepliesOfAPipelineExceedTheMemory(t *testing.T) {
	const n = 8000
	c, value := startWithin(t, 4<<20).pipe(t), strings.Repeat("v", 1000)
	c.do("SET k "+value, "OK")
	c.send(append(slices.Repeat([]string{"GET k"}, n), "INCR n")...)
	c.expect(append(slices.Repeat([]string{value}, n), "1")...)
}

// The replies to one batch would not fit. They leave in parts, and each command runs once.
func TestBatchWaitsForItsRepliesToLeave(t *testing.T) {
	c, value := startWithin(t, 4<<20).dial(), strings.Repeat("v", 100_000)
	c.do("SET k "+value, "OK")
	c.send(slices.Repeat([]string{"GET k", "INCR n"}, 50)...)
	for i := range 50 {
		c.expect(value, fmt.Sprint(i+1))
	}
}

func TestCommandsOfAPipelineExceedTheMemory(t *testing.T) {
	s, text := startWithin(t, 1<<20), strings.Repeat("v", 1000)
	s.stallTimeout = time.Millisecond
	c := s.pipe(t)
	c.send(slices.Repeat([]string{"ECHO " + text}, 2000)...)
	reply := c.read()
	for reply == text {
		reply = c.read()
	}
	if !strings.HasPrefix(reply, "OOM ") || !strings.Contains(reply, "the connection is closed") {
		t.Errorf("%.100q", reply)
	}
	c.expect("closed")
}

// flood sends commands, and behind them more than a budget of 1 MiB can keep.
func (c *testClient) flood(commands ...string) {
	c.t.Helper()
	c.send(append(commands, slices.Repeat([]string{"ECHO " + strings.Repeat("v", 1000)}, 2000)...)...)
}

func TestAbandonedPipelineHasNoFurtherEffect(t *testing.T) {
	s, value := startWithin(t, 1<<20), strings.Repeat("v", 50_000)
	s.stallTimeout = time.Millisecond
	other := s.dial()
	other.do("SET k "+value, "OK")
	for _, last := range []string{"FLUSHALL", "NOSUCHCOMMAND"} {
		c := s.pipe(t)
		c.flood(append(slices.Repeat([]string{"GET k"}, 20), "INCR n", last)...)
		c.expect(value)
		reply := c.read()
		for reply == value {
			reply = c.read()
		}
		if !strings.HasPrefix(reply, "OOM ") || !strings.Contains(reply, "the connection is closed") {
			t.Errorf("%.100q", reply)
		}
		c.expect("closed")
		s.await("the end of the connection", func() bool { return len(s.connections()) == 1 })
		other.do("EXISTS k", "1", "EXISTS n", "0")
	}
}

func TestAbandonedWaiterTakesNoElement(t *testing.T) {
	s := startWithin(t, 1<<20)
	c := s.pipe(t)
	c.send("PING", "BLPOP q 0")
	c.expect("PONG")
	c.flood()
	s.dial().do("RPUSH q job", "1", "LLEN q", "1")
	c.expect("OOM ...", "closed")
}

// The connection is abandoned while a transaction takes an element. The client must get that.
func TestAbandonedWaiterLosesNoElement(t *testing.T) {
	s := startWithin(t, 1<<20)
	s.blocked.queues["q"] = &queue{followed: true}
	c := s.pipe(t)
	c.send("PING", "BLPOP q 0")
	c.expect("PONG")
	ending := &s.connections()[0].ending
	s.hook.Store(&hook{"commit", func(ctx context.Context) context.Context {
		for !ending.Load() && ctx.Err() == nil {
			time.Sleep(time.Millisecond)
		}
		return ctx
	}})
	s.dial().send("RPUSH q job")
	s.await("the commit of the waiter", func() bool { return s.hook.Load() == nil })
	c.flood()
	c.expect("[q job]", "OOM ...", "closed")
}

// A command that does not block ends soon. So its client can wait until there is room for the rest
// of its pipeline.
func TestFullBudgetOnlyStopsReadingAhead(t *testing.T) { readAheadWithoutRoom(t) }

func readAheadWithoutRoom(t testing.TB) {
	const pings = 5000
	s := startWithin(t, 1<<20)
	s.Timeout = time.Hour // the pause must not end the command
	c := s.pipe(t)
	_ = c.SetDeadline(time.Now().Add(2*patience + soon))
	c.do("RPUSH q job", "1")
	resume := s.pause("commit", c, "BLPOP q 0")
	others := s.budget.Account()
	defer others.Release()
	others.Force(s.budget.Limit())
	sent := make(chan error, 1)
	go func() {
		_, err := io.WriteString(c, strings.Repeat("PING\r\n", pings))
		sent <- err
	}()
	c.expectWaiting()
	others.Release()
	resume()
	c.expect("[q job]")
	c.expect(slices.Repeat([]string{"PONG"}, pings)...)
	if err := <-sent; err != nil {
		t.Fatal(err)
	}
}

// One round serves all waiters, so their replies exist at the same time. They do not all fit.
func TestRepliesOfWaitersShareTheBudget(t *testing.T) {
	const n = 24
	value := strings.Repeat("v", 200_000)
	for _, line := range []string{"XREAD BLOCK 0 STREAMS s 0", "XREADGROUP GROUP g# c BLOCK 0 STREAMS s >"} {
		s := startWithin(t, 4<<20)
		s.blocked.queues["s"] = &queue{followed: true}
		c, readers, refused := s.dial(), make([]*testClient, n), 0
		for i := range readers {
			c.do(fmt.Sprintf("XGROUP CREATE s g%d $ MKSTREAM", i), "OK")
			readers[i] = s.block(strings.ReplaceAll(line, "#", fmt.Sprint(i)))
		}
		c.do("XADD s 1-1 f "+value, "1-1")
		for i, r := range readers {
			if reply := r.read(); strings.HasPrefix(reply, "OOM ") {
				refused++
				c.do(fmt.Sprint("XPENDING s g", i), "[0 ...")
			} else if reply != "[[s [[1-1 [f "+value+"]]]]]" {
				t.Fatalf("%s: %.100q", line, reply)
			}
			r.do("PING", "PONG")
		}
		if refused == 0 || refused == n {
			t.Errorf("%s: %d of %d are refused", line, refused, n)
		}
	}
}

func TestBlockedClientSendsMoreThanACommand(t *testing.T) {
	s, text := start(t, Config{}), strings.Repeat("v", maxInput/2)
	c := s.pipe(t)
	c.send("BLPOP q 0", "ECHO "+text, "ECHO "+text, "ECHO "+text)
	s.dial().do("RPUSH q a", "1")
	c.expect("[q a]", text, text, text)
}

func TestCommandsThatMultiplyFindNoRoom(t *testing.T) {
	s, value := startWithin(t, 4<<20), strings.Repeat("v", 100_000)
	c := s.dial()
	c.do("SET k "+value, "OK", "SADD s a", "1", "RPUSH l"+strings.Repeat(" 1", 100), "100", "SET k1 "+value, "OK",
		"SETRANGE short 3999 x", "4000")
	for _, line := range []string{
		"MGET" + strings.Repeat(" k", 100),
		"SRANDMEMBER s -1000000",
		"SORT l GET k*",
		"LCS short short",
		"SET k " + strings.Repeat(value, 30),
		"EXISTS" + strings.Repeat(" k", 50_000),
		"EVAL for\ti=1,99\tdo\tredis.pcall('setrange','new'..i,99999,'x')end 0",
	} {
		c.do(line, "OOM command not allowed when ...", "STRLEN k", "100000")
	}
	for _, queued := range []string{"GET k", "SETRANGE new# 99999 x"} {
		c.do("MULTI", "OK", "SET new1 x", "QUEUED")
		for i := range 50 {
			c.do(strings.ReplaceAll(queued, "#", fmt.Sprint(i)), "QUEUED")
		}
		c.do("EXEC", "OOM ...")
	}
	c.do("EXISTS new1", "0")
}

func TestConnectionsShareTheBudget(t *testing.T) {
	s, set := startWithin(t, 4<<20), "SET k "+strings.Repeat("v", 200_000)
	var queuing []*testClient
	for reply := "QUEUED"; reply == "QUEUED"; {
		if len(queuing) == 12 {
			t.Fatal("all commands are queued")
		}
		c := s.dial()
		c.do("MULTI", "OK")
		reply, queuing = c.ask(set), append(queuing, c)
	}
	last := queuing[len(queuing)-1]
	last.do("EXEC", "EXECABORT ...", "SET small v", "OK", "GET small", "v")
	for _, c := range queuing[:len(queuing)-1] {
		c.do("DISCARD", "OK", "PING", "PONG")
	}
	last.do(set, "OK")
}

func TestTooLargeCommandLeavesTheConnectionOpen(t *testing.T) {
	c := start(t, Config{}).dial()
	huge := strings.Repeat(" "+strings.Repeat("v", 100_000), 504)
	const tooLarge = "ERR command exceeds maximum allowed size (50331648 bytes)"
	c.send("INCR n", "MSET"+huge, "INCR n", "DEL"+strings.Repeat(" n", maxArgs), "INCR n")
	c.expect("1", tooLarge, "2", "ERR command exceeds maximum allowed number of arguments (1048576)", "3")
	c.do("MULTI", "OK", "INCR n", "QUEUED", "MSET"+huge, tooLarge, "EXEC", "EXECABORT ...")
	skippedWatch(c)
}

// An EXEC must not run without the condition that its client has asked for.
func skippedWatch(c *testClient) {
	c.do("WATCH "+strings.Repeat("k", maxInput), "ERR command exceeds...", "MULTI", "OK", "INCR n", "QUEUED", "EXEC", "EXECABORT ...")
}

// The arguments of a skipped command look like commands, and arrive byte by byte.
func TestSkippedCommandEndsAtItsLastByte(t *testing.T) {
	in := input{memory: budget.New(1 << 10).Account()}
	r := iotest.OneByteReader(bytes.NewReader(encode("WATCH "+strings.Repeat(string(encode("FLUSHALL")), 400)+"  x", "PING")))
	var got []string
	for in.fill(r, maxInput) == nil {
		args, err := in.next(maxInput)
		if s, ok := errors.AsType[*skipped](err); ok {
			got = append(got, "no "+string(s.name))
		} else if err != nil || args != nil {
			got = append(got, fmt.Sprintf("%s %v", args, err))
		}
	}
	if !slices.Equal(got, []string{"no WATCH", "[PING] <nil>"}) {
		t.Errorf("%q", got)
	}
}
