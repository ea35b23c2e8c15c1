package redis

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
)

func TestSubscriptionsCountAtOnceAtAllServers(t *testing.T) {
	s := start(t, Config{})
	other := s.another()
	c, near, far := s.dial(), s.dial(), other.dial()
	for range 10 {
		far.do("SUBSCRIBE ch", "[subscribe ch 1]")
		c.do("PUBLISH ch x", "1")
		far.expect("[message ch x]")
		far.do("UNSUBSCRIBE ch", "[unsubscribe ch 0]")
		c.do("PUBSUB NUMSUB ch", "[ch 0]")
	}
	near.all("SUBSCRIBE ch", "PSUBSCRIBE c*")
	far.all("SUBSCRIBE ch", "SUBSCRIBE far", "PSUBSCRIBE c*", "PSUBSCRIBE f*")
	c.do("PUBSUB CHANNELS", "[ch far]", "PUBSUB CHANNELS f*", "[far]", "PUBSUB NUMSUB ch far", "[ch 2 far 1]", "PUBSUB NUMPAT", "2",
		"EVAL return{redis.call('pubsub','channels'),redis.call('publish','ch','x')} 0", "[[ch far] 4]", "KEYS *", "[]", "DBSIZE", "0")
	far.Close()
	s.await("the end of the subscriptions", func() bool { return c.ask("PUBLISH ch x") == "2" })
}

func TestMessagesWaitForTheConfirmation(t *testing.T) {
	s := start(t, Config{})
	c, sub := s.another().dial(), s.dial()
	resume := s.pause("update", sub, "SUBSCRIBE ch")
	c.do("PUBLISH ch early", "0")
	s.await("the message", func() bool {
		s.pubsub.mu.Lock()
		defer s.pubsub.mu.Unlock()
		return len(s.connections()[0].subscribed.held) > 0
	})
	resume()
	sub.expect("[subscribe ch 1]", "[message ch early]")
}

func TestShardChannels(t *testing.T) {
	s := start(t, Config{})
	c, sub := s.dial(), s.another().dial()
	sub.do("SSUBSCRIBE ch", "[ssubscribe ch 1]", "GET k", "ERR Can't execute 'get': only (P|S)SUBSCRIBE ...",
		"PSUBSCRIBE *", "[psubscribe * 1]", "SSUBSCRIBE ", "[ssubscribe  2]")
	c.do("PUBSUB SHARDCHANNELS c*", "[ch]", "PUBSUB SHARDNUMSUB ch x", "[ch 1 x 0]", "PUBSUB CHANNELS", "[]", "PUBSUB SHARDNUMPAT", "ERR unknown sub...")
	c.send("MULTI", "SPUBLISH ch 1", "PUBLISH ch 2", "SPUBLISH x 3", "SPUBLISH  4", "EXEC")
	c.expect("OK", "QUEUED", "QUEUED", "QUEUED", "QUEUED", "[1 1 0 1]")
	sub.expect("[smessage ch 1]", "[pmessage * ch 2]", "[smessage  4]")
	sub.do("SUNSUBSCRIBE ch", "[sunsubscribe ch 1]", "RESET", "RESET")
	c.do("SPUBLISH  5", "0")
}

func TestClientsOfAllServers(t *testing.T) {
	s := start(t, Config{})
	other := s.another()
	c, far, sub := s.dial(), other.dial(), other.dial()
	id := far.ask("CLIENT ID")
	far.do("CLIENT SETNAME far", "OK")
	sub.do("SSUBSCRIBE ch", "...")
	if list := c.ask("CLIENT LIST"); strings.Count(list, "\n") != 3 || !strings.HasPrefix(list, "id=1 ") ||
		!strings.Contains(list, " name=far ") || !strings.Contains(list, " sub=0 psub=0 ssub=1 ") {
		t.Error(list)
	}
	c.do("CLIENT LIST ID "+id, "id="+id+" ...", "CLIENT UNBLOCK "+id, "0")
	far.send("BLPOP q 0")
	s.await("CLIENT UNBLOCK", func() bool { return c.ask("CLIENT UNBLOCK "+id+" ERROR") == "1" })
	far.expect("UNBLOCKED ...")
	c.do("CLIENT KILL TYPE pubsub", "1", "CLIENT KILL "+far.LocalAddr().String(), "OK", "CLIENT KILL 127.0.0.1:1", "ERR No such client")
	sub.expect("closed")
	far.expect("closed")
}

func TestSettingsOfAllServers(t *testing.T) {
	s := start(t, Config{})
	c, far := s.dial(), s.another().dial()
	for i := range 5 {
		c.do(fmt.Sprint("CONFIG SET list-compress-depth ", i), "OK")
		far.do("CONFIG GET list-c*", fmt.Sprintf("[list-compress-depth %d]", i))
	}
	c.do("CONFIG SET list-compress-depth 1 list-compress-depth 2",
		"ERR CONFIG SET failed (possibly related to argument 'list-compress-depth') - duplicate parameter")

	ctx, stop := context.WithCancel(t.Context())
	l, done := listen(t), make(chan error)
	go func() { done <- Serve(ctx, l, s.db, Config{Timeout: patience}) }()
	late := dial(t, l.Addr())
	s.await("the setting", func() bool { return late.ask("CONFIG GET list-c*") == "[list-compress-depth 4]" })
	stop()
	if err := <-done; err != nil {
		t.Error(err)
	}
}

// The transactions of PUBLISH ask once for the numbers of subscribers, however many they have.
func TestMessagesShareOneRead(t *testing.T) {
	s := start(t, Config{})
	c := s.dial()
	s.fleet.Join()
	var scans atomic.Int64
	var count hook
	count = hook{"scan", func(ctx context.Context) context.Context {
		scans.Add(1)
		s.hook.Store(&count)
		return ctx
	}}
	s.hook.Store(&count)
	c.do("EVAL for\ti=1,100\tdo\tredis.call('publish',i,i)\tend 0", "nil")
	if n := scans.Load(); n != 1 {
		t.Errorf("%d scans", n)
	}
}
