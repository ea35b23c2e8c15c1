package redis

import (
	"testing"

	"github.com/anodekv/anode/client"
)

func TestMessagesReachAllServers(t *testing.T) {
	s := start(t, Config{})
	c, near, far := s.dial(), s.dial(), s.another().dial()
	near.do("SUBSCRIBE news", "[subscribe news 1]", "GET k", "ERR Can't execute 'get'...", "PING", "[pong ]")
	far.do("HELLO 3", "%...", "PSUBSCRIBE n*", ">[psubscribe n* 1]", "GET k", "nil")
	c.do("WATCH k", "OK", "SET k v", "OK", "MULTI", "OK", "PUBLISH news never", "QUEUED", "EXEC", "nil")
	c.send("PUBLISH news 1", "PUBLISH nb 2", "PUBLISH other 3", "PUBLISH news 4")
	c.expect("2", "1", "0", "2")
	near.expect("[message news 1]", "[message news 4]")
	far.expect(">[pmessage n* news 1]", ">[pmessage n* nb 2]", ">[pmessage n* news 4]")
	c.do("PUBSUB CHANNELS", "[news]", "PUBSUB NUMSUB news x", "[news 1 x 0]", "KEYS *", "[k]")
	near.do("UNSUBSCRIBE", "[unsubscribe news 0]", "UNSUBSCRIBE", "[unsubscribe nil 0]", "PUBLISH news 5", "1")
	if s.pubsub.stopMessages != nil {
		t.Error("the server watches without subscribers")
	}
}

func TestSubscriberGetsNoEarlierMessage(t *testing.T) {
	s := start(t, Config{})
	c, sub := s.dial(), s.dial()
	behind, err := s.stamp()
	if err != nil {
		t.Fatal(err)
	}
	c.do("PUBLISH news before", "0")
	sub.do("SUBSCRIBE news", "...")
	s.watchFrom(behind)
	c.do("PUBLISH news after", "1")
	sub.expect("[message news after]")
}

func (s *testServer) watchFrom(stamp client.Stamp) {
	s.pubsub.mu.Lock()
	defer s.pubsub.mu.Unlock()
	stopWatch(&s.pubsub.stopMessages)
	s.watchMessages(stamp)
}

func TestGapDisconnectsSubscribers(t *testing.T) {
	s := start(t, Config{})
	sub, next := s.dial(), s.dial()
	sub.do("SUBSCRIBE news", "...")
	foreign, err := start(t, Config{}).stamp()
	if err != nil {
		t.Fatal(err)
	}
	s.watchFrom(foreign)
	sub.expect("closed")
	next.do("SUBSCRIBE news", "...")
	s.dial().do("PUBLISH news again", "1")
	next.expect("[message news again]")
}

func TestLongPatternIsRefused(t *testing.T) {
	start(t, Config{}).dial().do("PUBSUB CHANNELS "+string(make([]byte, maxChannel+1)), "ERR a pattern has at most ...")
}
