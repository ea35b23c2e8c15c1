package redis

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/anodekv/anode/client"
)

// expectEvents checks the next messages of a subscriber of "*". Each is a database, an event and a
// key.
func (c *testClient) expectEvents(events ...string) {
	c.t.Helper()
	for _, event := range events {
		c.expect("[pmessage * __keyevent@" + strings.Replace(event, " ", "__:", 1) + "]")
	}
}

// put writes a key as an SDK program does. An empty value deletes it.
func (s *testServer) put(key, value string) {
	s.t.Helper()
	err := s.db.Update(s.t.Context(), func(ctx context.Context, tx *client.Txn) error {
		if value == "" {
			return tx.Delete(ctx, key)
		}
		return tx.Put(ctx, key, []byte(value))
	})
	if err != nil {
		s.t.Fatal(err)
	}
}

func TestEventsReachAllServers(t *testing.T) {
	s := start(t, Config{})
	c, near, far := s.dial(), s.dial(), s.another().dial()
	near.do("PSUBSCRIBE *", "...")
	c.do("SET k unreported", "OK", "CONFIG SET notify-keyspace-events EgA", "OK")
	far.do("PSUBSCRIBE *", "...")
	c.do("WATCH k", "OK", "DEL k", "1", "MULTI", "OK", "SET never 1", "QUEUED", "EXEC", "nil")
	c.all("MULTI", "HSET h f v", "INCR h", "INCR n", "EXPIRE n 100", "HDEL h f", "EXEC")
	c.do("EVAL redis.call('rpush','l',1)return(redis.call('incr','n')) 0", "2", "BLPOP l 0", "[l 1]", "FLUSHALL", "OK")
	c.all("MULTI", "SET k v", "FLUSHDB", "EXEC")
	s.put("sdk", "1")
	s.put("sdk", "")
	c.do("SELECT 3", "OK", "SET k v PX 1", "OK")
	for _, sub := range []*testClient{near, far} {
		sub.expectEvents("0 del k", "0 hset h", "0 incrby n", "0 expire n", "0 hdel h", "0 del h", "0 rpush l", "0 incrby n",
			"0 lpop l", "0 del l", "0 set k", "0 set sdk", "0 del sdk", "3 set k", "3 expire k", "3 expired k")
	}
	c.do("CONFIG SET notify-keyspace-events Kg", "OK", "SET k v", "OK", "DEL k", "1")
	far.expect("[pmessage * __keyspace@3__:k del]")
}

func TestEventLetters(t *testing.T) {
	start(t, Config{}).dial().do("CONFIG SET notify-keyspace-events E?x", "ERR CONFIG SET failed ...",
		"CONFIG SET notify-keyspace-events KEm", "ERR CONFIG SET failed ...", "CONFIG GET notify*", "[notify-keyspace-events ]",
		"CONFIG SET notify-keyspace-events Edtexzhsl$g", "OK", "CONFIG GET notify*", "[notify-keyspace-events AE]",
		"CONFIG SET notify-keyspace-events nxKg", "OK", "CONFIG GET notify*", "[notify-keyspace-events gxnK]")
}

// A write carries a note only if events or tracking need one, and a server watches all keys only
// for its own clients.
func TestUnusedEventsCostNothing(t *testing.T) {
	s := start(t, Config{})
	c, sub := s.dial(), s.dial()
	sub.do("SUBSCRIBE news", "...")
	c.do("CLIENT TRACKING ON", "OK", "CLIENT TRACKING OFF", "OK")
	for letters, want := range map[string]int{"": 1, "A": 1, "Ex": 1, "Kl": 1, "K$": 2} {
		c.do("CONFIG SET notify-keyspace-events "+letters, "OK")
		before, err := s.stamp()
		c.do("SET k v", "OK")
		for commit, failure := range s.db.Watch(t.Context(), client.WatchOptions{After: before}) {
			if err = errors.Join(err, failure); err != nil {
				t.Fatal(err)
			}
			if n := len(commit.Changes); commit.Changes[n-1].Key == "k" {
				if n != want {
					t.Errorf("with %q, SET changes %d keys", letters, n)
				}
				break
			}
		}
		s.pubsub.mu.Lock()
		if s.pubsub.events.stop != nil {
			t.Errorf("with %q, the server watches all keys", letters)
		}
		s.pubsub.mu.Unlock()
	}
}
