package redis

import (
	"strings"
	"testing"
)

func TestEachConnectionHasItsDatabase(t *testing.T) {
	s := start(t, Config{})
	a, b := s.dial(), s.dial()
	a.do("SET k zero", "OK")
	b.send("SELECT 1", "SET k one", "SELECT 2", "SET k two", "FLUSHDB", "SELECT 16", "GET k", "SELECT 1", "HELLO 4", "GET k")
	b.expect("OK", "OK", "OK", "OK", "OK", "ERR DB index is out of range", "nil", "OK", "NOPROTO ...", "one")
	if info := b.ask("CLIENT INFO"); !strings.Contains(info, " db=1 ") {
		t.Error(info)
	}
	b.do("SWAPDB 0 1", "ERR unknown command 'SWAPDB'...", "RESET", "RESET", "GET k", "zero")
}

func TestSelectInMultiAndInScripts(t *testing.T) {
	s := start(t, Config{})
	c := s.dial()
	c.do("SET k zero", "OK")
	c.all("MULTI", "SELECT 1", "SET k one", "SELECT 99", "APPEND k !", "EVAL return(redis.call('get','k')) 0")
	c.do("EXEC", "[OK OK ERR DB index is out of range 4 one!]", "GET k", "one!")
	c.all("MULTI", "SELECT 0", "DISCARD", "MULTI", "SELECT 0", "NONSENSE", "EXEC")
	c.do("GET k", "one!")

	// The script is tried twice, and begins in the connection's database both times.
	const script = "EVAL return({redis.call('get','k'),redis.call('select',0),redis.call('append','k','?')}) 0"
	resume := s.pause("commit", c, script)
	s.another().dial().do("SET k 0", "OK")
	resume()
	c.expect("[one! OK 2]")
	c.do("GET k", "one!")
}

func TestWatchAndBlockingKnowTheirDatabase(t *testing.T) {
	s := start(t, Config{})
	c, other := s.dial(), s.another().dial()
	c.do("SELECT 1", "OK", "WATCH k", "OK", "SELECT 0", "OK")
	other.do("SET k 0", "OK")
	c.do("MULTI", "OK", "EXEC", "[]", "SELECT 1", "OK", "WATCH k", "OK")
	other.do("MOVE k 1", "1")
	c.do("MULTI", "OK", "EXEC", "nil")

	c.send("PING", "BLPOP q 0")
	c.expect("PONG")
	other.do("RPUSH q first", "1", "RPUSH q second", "2", "LPOP q", "first", "MOVE q 1", "1")
	c.expect("[q second]")
}

func TestPermissionsHoldInEachDatabase(t *testing.T) {
	permissionScenario(permissionsInDatabases).run(t)
}

func permissionsInDatabases(_ *usersServer, root, ann *testClient) {
	root.do("SELECT 5", "OK", "MSET a 1 r/1 1 x/1 1 x/{t} 1 x/{t}2 1", "OK")
	ann.do("SELECT 5", "OK", "GET r/1", "1", "GET x/1", noRead+"x/1' key", "SET r/1 2", noWrite+"r/1' key",
		"KEYS *", "[r/1]", "KEYS x/{t}*", "[]", "SCAN 0 COUNT 1", "[0 [r/1]]", "SCAN 0 MATCH x/{t}* COUNT 1", "[0 []]",
		"RANDOMKEY", "r/1", "FLUSHDB", noRun+"...",
		"RPUSH w/l 1", "1", "SORT w/l GET x/*", noRead+"x/1' key", "MOVE w/l 6", "1", "SELECT 6", "OK", "LLEN w/l", "1")
}

// Names that begin with byte 0 are stored apart from the other keys of database 0.
func TestDBSizeCountsAtOneInstant(t *testing.T) {
	s := start(t, Config{})
	c, other := s.dial(), s.another().dial()
	c.do("SET \x00k 1", "OK")
	resume := s.pause("page", c, "DBSIZE")
	other.do("RENAME \x00k k", "OK")
	resume()
	c.expect("1")
}
