package redis

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/anodekv/anode/client/anodetest"
)

// block returns a client that a command has blocked.
func (s *testServer) block(command string) *testClient {
	s.t.Helper()
	c := s.dial()
	c.send("PING", command)
	c.expect("PONG") // the server sends it when the client is blocked
	return c
}

func TestBlockedClientsAreServedInOrder(t *testing.T) {
	s := start(t, Config{})
	c, push := s.dial(), "RPUSH q"
	otherType := s.block("BZPOPMIN q 0")
	var waiting []*testClient
	for i := range maxWoken + 3 {
		waiting, push = append(waiting, s.block("BLPOP empty q q 0")), fmt.Sprint(push, " ", i)
	}
	c.do(push+" last", fmt.Sprint(len(waiting)+1), "BLPOP q 0", "[q last]")
	for i, w := range waiting {
		w.expect(fmt.Sprintf("[q %d]", i))
	}
	if info := c.ask("INFO clients"); !strings.Contains(info, "blocked_clients:1\r\n") {
		t.Error(info)
	}
	c.do("ZADD q 1 m", "1")
	otherType.expect("[q m 1]")
}

func TestBlockedCommandEndsWithItsConnection(t *testing.T) {
	s := start(t, Config{})
	gone := s.block("BRPOPLPUSH q taken 0")
	gone.send("SET taken x") // unread bytes must not hide the end
	gone.Close()
	s.await("the end of the connection", func() bool { return len(s.connections()) == 0 })
	s.dial().do("RPUSH q job", "1", "LLEN q", "1", "EXISTS taken", "0")
}

func TestBlockedCommandEnds(t *testing.T) {
	s := start(t, Config{})
	first, second, c := s.block("BLPOP q 0"), s.block("BLPOP q 0"), s.dial()
	first.send("ECHO next")
	c.do("CLIENT UNBLOCK 1", "1", "CLIENT UNBLOCK 2 ERROR", "1", "CLIENT UNBLOCK 3", "0")
	first.expect("nil", "next")
	second.expect("UNBLOCKED ...")
	c.do("BLPOP q 0.01", "nil", "BLPOP q -1", "ERR ...", "BLMPOP 0 0 q LEFT", "ERR ...", "SET s v", "OK", "BLPOP s 0", "WRONGTYPE ...")
}

// The timeout comes while a transaction takes an element. The client must get that element.
func TestTimeoutLosesNoElement(t *testing.T) {
	s := start(t, Config{})
	other := s.another().dial()
	s.blocked.queues["q"] = &queue{followed: true} // the test wakes the client itself
	waiting, c := s.block("BLPOP q 0"), s.dial()
	other.do("RPUSH q job", "1")
	resume := s.pause("commit", s.dial(), "BLPOP q 0")
	c.do("CLIENT UNBLOCK 1", "1")
	s.await("the end of the wait", func() bool { return s.connections()[0].waiter.Load() == nil })
	resume()
	waiting.expect("[q job]")
}

// One element passes through more keys than have watches of their own.
func TestOtherServersWakeBlockedClients(t *testing.T) {
	s := start(t, Config{})
	servers := []*testServer{s, s.another()}
	var chain []*testClient
	for i := range 2*maxKeyWatches + 4 {
		chain = append(chain, servers[i%2].block(fmt.Sprintf("BLMOVE q%d. q%d. LEFT LEFT 0", i, i+1)))
	}
	s.dial().do("RPUSH q0. job", "1")
	for _, c := range chain {
		c.expect("job")
	}
}

// A watch of all shards would stand still, because one of them is down. Nobody polls.
func TestBlockedClientsNeedOnlyTheShardsOfTheirKeys(t *testing.T) {
	t.Parallel()
	s := startAt(t, anodetest.Start(t, anodetest.Nodes(1), anodetest.Shards(4)), Config{})
	writer := s.another().dial()
	down := (s.db.ShardOf(messagePrefix) + 1) % 4
	var keys []string
	var waiting []*testClient
	for i := 0; len(keys) < maxKeyWatches+8; i++ {
		if key := fmt.Sprint("jobs", i); s.db.ShardOf(key) != down {
			keys, waiting = append(keys, key), append(waiting, s.block("BLPOP "+key+" 0"))
		}
	}
	s.cluster.ShardOutage(t, down)
	for i, key := range keys {
		writer.do("RPUSH "+key+" job", "1")
		waiting[i].expect("[" + key + " job]")
	}
}

func TestEachJobIsTakenOnce(t *testing.T) {
	s := start(t, Config{})
	servers := []*testServer{s, s.another()}
	var taken sync.Map
	var wg sync.WaitGroup
	for i := range 6 {
		producer, worker := servers[i%2].dial(), servers[i/3].dial()
		wg.Go(func() {
			for n := range 20 {
				producer.ask(fmt.Sprintf("RPUSH q%d %d.%d", n%2, i, n))
			}
		})
		wg.Go(func() {
			for range 20 {
				job := worker.ask("BLPOP q0 q1 0")
				if _, twice := taken.LoadOrStore(job, true); twice || !strings.HasPrefix(job, "[q") {
					t.Errorf("got %s", job)
				}
			}
		})
	}
	wg.Wait()
	s.dial().do("EXISTS q0 q1", "0")
}

func TestClientGoesBeforeItsFirstAttempt(t *testing.T) {
	s := start(t, Config{})
	s.batches.keyWait = time.Hour
	gone, c := s.dial(), s.dial()
	resume := s.pause("commit", c, "RPUSH q job")
	gone.send("BLPOP q 0")
	s.joined("q", 0)
	gone.Close()
	s.await("the server to notice", s.connections()[0].ending.Load)
	resume()
	c.expect("1")
	c.do("LPOP q", "job")
}

func TestClientIsKilledDuringARead(t *testing.T) {
	s := start(t, Config{})
	killed, c := s.dial(), s.dial()
	c.do("RPUSH q job", "1")
	resume := s.pause("get", killed, "BLPOP q 0")
	c.do("CLIENT KILL ID 1", "1")
	resume()
	s.await("the end of the connection", func() bool { return len(s.connections()) == 1 })
	c.do("LPOP q", "job")
}

func TestWaitersOfAnotherTypeHideNobody(t *testing.T) {
	s := start(t, Config{})
	for range maxWoken {
		s.block("BZPOPMIN q 0")
	}
	last := s.block("BLPOP q 0")
	s.dial().do("RPUSH q job", "1")
	last.expect("[q job]")
}

func TestPushAndBlockedPopShareATransaction(t *testing.T) {
	s := start(t, Config{})
	s.blocked.queues["q"] = &queue{followed: true}
	waiting, c, watcher := s.block("BLPOP q 0"), s.dial(), s.dial()
	watcher.do("WATCH q", "OK", "MULTI", "OK", "PING", "QUEUED")
	before := s.transactions.Load()
	c.do("RPUSH q job", "1")
	waiting.expect("[q job]")
	if n := s.transactions.Load() - before; n != 1 {
		t.Errorf("%d transactions", n)
	}
	watcher.do("EXEC", "nil", "EXISTS q", "0")
}

func TestStalledWaiterDelaysNoReply(t *testing.T) {
	s := start(t, Config{})
	s.blocked.serveWait = time.Millisecond
	s.blocked.queues["q"] = &queue{followed: true}
	far := s.keyAt(1 - s.db.ShardOf("q"))
	s.blocked.queues[far] = &queue{followed: true}
	waiting, c := s.block("BLPOP q "+far+" 0"), s.dial()
	push := s.pause("commit", c, "RPUSH q job")
	resume := make(chan struct{})
	s.hook.Store(&hook{"update", func(ctx context.Context) context.Context {
		select {
		case <-resume:
		case <-ctx.Done():
		}
		return ctx
	}})
	push()
	c.expect("1")
	close(resume)
	waiting.expect("[q job]")
}

func TestWaitersTrySeparatelyAfterAFailure(t *testing.T) {
	s := start(t, Config{})
	s.blocked.queues["q"] = &queue{followed: true}
	a, b, other := s.block("BLPOP q 0"), s.block("BLPOP q 0"), s.another().dial()
	other.do("RPUSH q job job", "2")
	s.giveUp("update", 3) // the shared attempt and its halves
	s.serveBlocked([]string{"q"})
	stalled, resume := context.WithCancel(t.Context())
	s.hook.Store(&hook{"update", func(ctx context.Context) context.Context {
		<-stalled.Done()
		return ctx
	}})
	s.tasks.Go(func() { s.serveBlocked([]string{"q"}) })
	s.await("one of them to be served", func() bool { return other.ask("LLEN q") == "1" })
	resume()
	a.expect("[q job]")
	b.expect("[q job]")
}
