package redis

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/redis/internal/encoding"
)

// expectInfo checks that a section of INFO has lines that match patterns, or none after "not ".
func (c *testClient) expectInfo(section string, patterns ...string) {
	c.t.Helper()
	info := c.ask(strings.TrimSpace("INFO " + section))
	for _, p := range patterns {
		if p, absent := strings.CutPrefix(p, "not "); regexp.MustCompile("\n"+p+"\r\n").MatchString(info) == absent {
			c.t.Errorf("wrong about %s:\n%s", p, info)
		}
	}
}

func cmdstat(name string, calls, rejected, failed int) string {
	return fmt.Sprintf(`cmdstat_%s:calls=%d,usec=\d+,usec_per_call=\d+\.\d\d,rejected_calls=%d,failed_calls=%d`, regexp.QuoteMeta(name), calls, rejected, failed)
}

func TestCommandsAndErrorsAreCounted(t *testing.T) {
	s := start(t, Config{})
	c := s.dial()
	c.all("SET gone 1", "nothing", "CONFIG RESETSTAT")
	c.all("SET k v", "GET k", "LPUSH k 1", "MGET k a b", "GET", "nothing", "KEYS *", "BLPOP k 0",
		"MULTI", "HGETALL h", "INCR k", "CLIENT ID", "EXEC", "MULTI", "DEL k", "DEL", "EXEC",
		"EVAL redis.pcall('decr','k');redis.pcall('decr');return(redis.call('llen','k')) 0", "EVAL return(redis.error_reply(ARGV[1])) 0 x")
	blocked := s.dial()
	id := blocked.ask("CLIENT ID")
	blocked.send("BRPOP q 0")
	s.await("a blocked client", func() bool { return s.countClients().blocked == 1 })
	c.do("CLIENT UNBLOCK "+id+" ERROR", "1")
	blocked.expect("UNBLOCKED ...")
	c.expectInfo("all", cmdstat("config|resetstat", 1, 0, 0), cmdstat("set", 1, 0, 0), cmdstat("get", 1, 1, 0), cmdstat("lpush", 1, 0, 1),
		cmdstat("keys", 1, 0, 0), cmdstat("blpop", 1, 0, 1), cmdstat("brpop", 1, 0, 1), cmdstat("hgetall", 1, 0, 0), cmdstat("incr", 1, 0, 1),
		cmdstat("client|id", 2, 0, 0), cmdstat("exec", 2, 0, 1), cmdstat("del", 0, 1, 0), cmdstat("eval", 2, 0, 2),
		cmdstat("decr", 1, 1, 1), cmdstat("llen", 1, 0, 1), "not cmdstat_nothing.*",
		"errorstat_WRONGTYPE:count=3", "errorstat_ERR:count=7", "errorstat_EXECABORT:count=1", "errorstat_UNBLOCKED:count=1", "total_error_replies:12",
		"total_commands_processed:21", "total_connections_received:1", "keyspace_hits:3", "keyspace_misses:3",
		`total_net_input_bytes:[1-9]\d+`, `total_net_output_bytes:[1-9]\d+`, `latency_percentiles_usec_set:p50=[1-9].*`)
	c.expectInfo("", "errorstat_ERR:.*", "not cmdstat.*", "not latency.*")
	c.do("ROLE", "[master 0 []]", "PFADD k a", "ERR unknown command 'PFADD', with args beginning with: 'k' 'a' (anode has no HyperLogLogs)",
		"JSON.GET", "ERR unknown command 'JSON.GET', with args beginning with: (anode has no modules)",
		"EVAL return(redis.pcall('geopos','k')) 0", "ERR Unknown Redis command called from script: 'geopos' (anode has no geospatial commands)",
		"EVAL return(redis.pcall('nothing')) 0", "ERR Unknown Redis command called from script: 'nothing'")
}

// A script that meets a conflict runs twice, and counts once.
func TestOnlyTheRunThatCommitsIsCounted(t *testing.T) {
	s := start(t, Config{})
	m, c, other := s.dial(), s.dial(), s.another().dial()
	m.do("MONITOR", "OK")
	const script = "EVAL redis.call('echo',redis.call('incr','n'));return(redis.call('incr','m')) 0"
	resume := s.pause("commit", c, script)
	other.do("SET n 10", "OK")
	resume()
	c.expect("1")
	c.expectInfo("commandstats", cmdstat("eval", 1, 0, 0), cmdstat("incr", 2, 0, 0))
	m.expectShown("[0] "+script, "[0 lua] incr n", "[0 lua] echo 11", "[0 lua] incr m", "[0] INFO commandstats")
}

func TestKeyspace(t *testing.T) {
	s := start(t, Config{})
	c := s.dial()
	c.do("INFO keyspace", "# Keyspace\r\n", "SET k v", "OK", "INFO keyspace", "# Keyspace\r\ndb0:keys=1,expires=0,avg_ttl=0\r\n")
	s.another().dial().all("HSET h a 1 b 2", "SET \x00 1 EX 90000", "SET t 1 EX 110000")
	for i, db := range []encoding.DB{3, 3, 15} {
		if err := s.db.Put(t.Context(), encoding.Key(db, fmt.Append(nil, i)), []byte("v")); err != nil {
			t.Fatal(err)
		}
	}
	c.expectInfo("all", `db0:keys=4,expires=2,avg_ttl=(99\d{6}|100\d{6})`, "db3:keys=2,expires=0,avg_ttl=0", "db15:keys=1,.*", "not db1:.*",
		"anode_expires_estimated:0", `anode_keyspace_age_ms:\d+`)
}

func TestInfoAnswersWhileTheKeysCannotBeCounted(t *testing.T) {
	s := start(t, Config{})
	c := s.dial()
	c.do("SET k v", "OK", "INFO keyspace", "# Keyspace\r\ndb0:keys=1,...", "SET l v", "OK")
	s.keys.mu.Lock()
	s.keys.last.began = s.keys.last.began.Add(-time.Hour)
	s.keys.mu.Unlock()
	resume := s.pause("snapshot", c, "INFO")
	c.expect("# Server...")
	c.expectInfo("", "db0:keys=1,.*", `anode_keyspace_age_ms:3\d{6}`)
	resume()
	c.expectInfo("keyspace", "db0:keys=2,.*")
}
