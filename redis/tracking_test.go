package redis

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/redis/internal/resp"
)

const dropped = ">[invalidate nil]"

func invalid(names string) string { return ">[invalidate [" + names + "]]" }

// track turns tracking on, with RESP3.
func (c *testClient) track(options ...string) *testClient {
	c.t.Helper()
	c.do("HELLO 3", "%...", strings.Join(append([]string{"CLIENT TRACKING ON"}, options...), " "), "OK")
	return c
}

// requestOf returns a request of a client that caches, as if it had arrived.
func (s *testServer) requestOf(k *tracker, line string) []*request {
	var args [][]byte
	for word := range strings.FieldsSeq(line) {
		args = append(args, []byte(word))
	}
	cl, _ := newCall(args)
	cl.keys, cl.caller = cl.appendKeys(nil), caller{k, k != nil}
	return []*request{{w: new(resp.Writer), single: [1]call{cl}}}
}

// trackingScenarios have the names of the mutants that they catch.
var trackingScenarios = map[string]func(s *testServer){
	"redis-invalidation-overtakes-reply": func(s *testServer) {
		c := s.dial().track()
		c.send("GET k", "SET k v", "GET k", "PING")
		c.expect("nil", "OK", "v", "PONG", invalid("k"))
		c.do("LLEN to", "0")
		c.send("BLMOVE from to LEFT LEFT 0")
		s.await("the client to block", func() bool { return s.connections()[0].blockedBy() != nil })
		other := s.dial()
		other.do("DEL k", "1")
		c.expect(invalid("k"))
		other.do("RPUSH from x", "1")
		c.expect("x", invalid("to"))
	},
	"redis-tracking-skips-all-servers": func(s *testServer) {
		c, far := s.dial().track(), s.another().dial().track()
		c.do("MGET a b c d", "[nil nil nil nil]")
		far.do("HSET a f v", "1")
		c.expect(invalid("a"))
		s.put("b", "sdk")
		c.expect(invalid("b"))
		far.do("SELECT 1", "OK", "SET c v", "OK")
		c.expect(invalid("c"))
		c.do("GET b", "sdk")
		far.do("FLUSHALL", "OK")
		far.expect(dropped)
		c.expect(invalid("b"))
	},
	"redis-tracking-forgets-recent-changes": func(s *testServer) {
		c := s.dial().track()
		c.do("PING", "PONG") // CLIENT TRACKING releases invalidations after its reply
		requests := s.requestOf(&s.connections()[0].tracker, "get k")
		j := s.newJournal(requests, false)
		j.begin(requests[0], &requests[0].single[0])
		s.put("k", "after the read")
		s.await("the watch", func() bool { return s.tracking.changes.Load() > j.began })
		j.finish(requests, nil)
		c.do("PING", "PONG")
		c.expect(invalid("k"))
	},
	"redis-tracking-trusts-unknown-outcome": func(s *testServer) {
		c := s.dial().track()
		requests := s.requestOf(nil, "set k late")
		j := s.newJournal(requests, true)
		j.finish(requests, client.ErrOutcomeUnknown)
		c.do("GET k", "nil")
		commit := j.record(func(ctx context.Context, tx *client.Txn) error { return s.run(ctx, tx, requests[0], new(unread)) })
		if err := s.db.Update(s.t.Context(), commit); err != nil {
			s.t.Fatal(err)
		}
		c.expect(invalid("k"))
	},
	"redis-tracking-hides-gap": func(s *testServer) {
		c := s.dial().track()
		c.do("GET k", "nil")
		c.do("PING", "PONG") // GET releases invalidations after its reply
		foreign, err := start(s.t, Config{}).stamp()
		if err != nil {
			s.t.Fatal(err)
		}
		s.tracking.mu.Lock()
		stopWatch(&s.tracking.stop)
		s.watchChanges(foreign)
		s.tracking.mu.Unlock()
		c.expect(dropped, dropped) // at the gap, and when the next watch begins
		c.do("GET k", "nil")
		s.put("k", "v")
		c.expect(invalid("k"))
	},
	"redis-tracking-waits-for-ever": func(s *testServer) {
		now, err := s.stamp()
		if err != nil {
			s.t.Fatal(err)
		}
		s.cluster.Kill(s.t, 0)
		s.tracking.mu.Lock()
		s.tracking.maxLag = 5 * time.Millisecond
		s.watchChanges(now)
		s.tracking.mu.Unlock()
		s.dial().track("BCAST").expect(dropped, dropped, dropped)
	},
	"redis-tracking-evicts-silently": func(s *testServer) {
		c := s.dial().track()
		c.do("CONFIG SET tracking-table-max-keys 2", "OK", "MGET a b c", "[nil nil nil]")
		c.expect(">[invalidate [...")
		if _, keys, items, _ := s.tracking.counts(); keys != 2 || items != 2 {
			s.t.Fatalf("%d keys, %d items", keys, items)
		}
		c.do("RESET", "RESET")
		if clients, keys, _, _ := s.tracking.counts(); clients+keys+s.tracking.bytes != 0 {
			s.t.Fatalf("%d clients, %d keys, %d bytes", clients, keys, s.tracking.bytes)
		}
	},
	"redis-tracking-misses-scripts": func(s *testServer) {
		c, other := s.dial().track(), s.dial()
		c.do("EVAL return(redis.call('set','w',1)) 1 unread", "OK", "EVAL return(redis.call('get','read')) 1 declared", "nil")
		other.do("MSET w 2 unread 2 read 2 declared 2", "OK")
		c.expect(invalid("read"), invalid("declared"))
	},
	"redis-tracking-begins-after-exec": func(s *testServer) {
		c := s.dial()
		c.do("HELLO 3", "%...", "MULTI", "OK", "CLIENT TRACKING ON", "QUEUED", "GET k", "QUEUED", "EXEC", "[OK nil]")
		c.expect(dropped)
	},
}

func TestTracking(t *testing.T) {
	for name, play := range trackingScenarios {
		t.Run(name, func(t *testing.T) { play(start(t, Config{})) })
	}
}

func init() {
	permissionScenarios["redis-invalidation-names-any-key"] = func(s *usersServer, root, ann *testClient) {
		ann.do("CLIENT TRACKING ON BCAST PREFIX x/", noRead+"x/' key", "CLIENT TRACKING ON REDIRECT "+root.ask("CLIENT ID"), "ERR The client ID ...")
		ann.track("BCAST")
		root.do("SET x/a 1", "OK", "MSET r/a 1 x/a 2", "OK")
		ann.expect(invalid("r/a"))
		s.grant("ann", perm.Permissions{Write: []string{"w/"}})
		root.do("SET r/a 2", "OK", "SET r/a 3", "OK", "SET w/a 1", "OK")
		ann.expect(dropped, invalid("w/a"))
		ann.do("SUBSCRIBE "+invalidations, ">[subscribe ...", "SUBSCRIBE __keyspace@9__:w/a", ">[subscribe ...", "SUBSCRIBE __keyspace@9__:x/a", noRead+"...")
	}
}

func TestInvalidationReachesAClientThatBlocksAgain(t *testing.T) {
	s := start(t, Config{})
	c := s.pipe(t).track() // a pipe keeps the commands of one write together
	c.do("GET k", "nil", "RPUSH a 1", "1")
	c.send("BLPOP a 0", "BLPOP b 0")
	c.expect("[a 1]")
	s.dial().do("SET k v", "OK")
	c.expect(invalid("k"))
}

func TestTrackingOptions(t *testing.T) {
	s := start(t, Config{})
	c, other, sub := s.dial().track("OPTIN"), s.dial(), s.dial()
	c.all("GET a", "CLIENT CACHING YES", "MULTI", "PTTL b", "GET c", "EXEC", "GET d", "MULTI", "CLIENT CACHING YES", "GET e", "EXEC", "GET f")
	other.do("MSET a 1 b 1 c 1 d 1 f 1 e 1", "OK")
	c.expect(invalid("b"), invalid("c"), invalid("e"))

	c.do("CLIENT TRACKING ON OPTOUT", "ERR You can't switch OPTIN/OPTOUT ...", "CLIENT TRACKING OFF", "OK", "CLIENT GETREDIR", "-1")
	c.track("OPTOUT NOLOOP").all("CLIENT CACHING NO", "GET a", "GET b", "SET b mine")
	c.do("CLIENT TRACKINGINFO", "%[flags ~[on optout noloop] redirect 0 prefixes []]")
	other.do("MSET a 2 b 2", "OK")
	c.expect(invalid("b"))

	id := sub.ask("CLIENT ID")
	sub.do("SUBSCRIBE "+invalidations, "...")
	c.do("CLIENT TRACKING OFF", "OK")
	c.track("BCAST PREFIX b PREFIX a REDIRECT", id).do("CLIENT GETREDIR", id, "CLIENT TRACKING ON BCAST PREFIX ab", "ERR Prefix 'ab' overlaps ...")
	other.do("MSET b1 1 a2 1 a1 1 c 1", "OK")
	sub.expect("[message __redis__:invalidate [a1 a2]]", "[message __redis__:invalidate [b1]]")
	other.do("SET a3 1 PX 1", "OK")
	sub.expect("[message __redis__:invalidate [a3]]", "[message __redis__:invalidate [a3]]")
	sub.do("QUIT", "OK")
	other.do("SET a 1", "OK")
	c.expect(">[tracking-redir-broken " + id + "]")
}

// A client caches all that it reads, while two servers and an SDK program write. In the end its
// cache has no outdated value. The keys share a shard, so the last write is reported last.
func TestCacheEndsUpCurrent(t *testing.T) {
	const keys, rounds = 5, 100
	s := start(t, Config{})
	c, near, far := s.dial().track(), s.dial(), s.another().dial().track()
	c.do("GET {k}end", "nil")
	var writers sync.WaitGroup
	for _, write := range []func(key, value string){
		func(key, value string) { near.ask("SET " + key + " near" + value) },
		func(key, value string) { far.ask("SET " + key + " far" + value) },
		s.put,
	} {
		writers.Go(func() {
			for i := range rounds {
				write(fmt.Sprint("{k}", i%keys), fmt.Sprint(i))
			}
		})
	}
	go func() {
		writers.Wait()
		s.put("{k}end", "1")
	}()
	cache, ended := map[string]string{}, false
	next := func() (reply string) {
		for reply = c.read(); strings.HasPrefix(reply, ">"); reply = c.read() {
			key := strings.Trim(strings.TrimPrefix(reply, ">[invalidate "), "[]")
			delete(cache, key)
			ended = ended || key == "{k}end"
		}
		return reply
	}
	for i, began := 0, time.Now(); !ended; i++ {
		if key := fmt.Sprint("{k}", i%keys); time.Since(began) > patience {
			t.Fatal("the last write was not reported")
		} else if cache[key] == "" {
			c.send("GET " + key)
			cache[key] = next()
		} else {
			c.send("PING")
			next()
		}
	}
	c.send("PING")
	next()
	for key, value := range cache {
		near.do("GET "+key, value)
	}
}
