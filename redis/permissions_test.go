package redis

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/auth/audit"
	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/redis/internal/acl"
	"github.com/anodekv/anode/redis/internal/command"
	"github.com/anodekv/anode/redis/internal/resp"
)

// annsPermissions are those of the user "ann" in these tests. Keys that begin with "x/" are
// foreign.
var annsPermissions = perm.Permissions{Write: []string{"w/"}, Read: []string{"r/"}}

const (
	noRead  = "NOPERM User ann has no permissions to read the '"
	noWrite = "NOPERM User ann has no permissions to write the '"
	noRun   = "NOPERM User ann has no permissions to run the '"
)

// permissionRow is a line of testdata/rights.txt for one command.
type permissionRow struct {
	words    []string
	needsAll bool
}

func readPermissionRows(t testing.TB) (rows []permissionRow) {
	text, err := os.ReadFile("testdata/rights.txt")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		line, needsAll := strings.CutSuffix(strings.TrimSpace(line), " !")
		if words := strings.Fields(line); len(words) > 0 && words[0] != "#" {
			for name := range strings.SplitSeq(words[0], "|") {
				rows = append(rows, permissionRow{append([]string{name}, words[1:]...), needsAll})
			}
		}
	}
	for _, name := range commandNames() {
		if !slices.ContainsFunc(rows, func(r permissionRow) bool { return r.words[0] == name }) {
			t.Fatalf("testdata/rights.txt lacks %s", name)
		}
	}
	return rows
}

func isKey(word string) bool { return len(word) == 2 && (word[0] == 'R' || word[0] == 'W') }

// with returns the command with a prefix for the key at one place, and that key. The other keys
// get the least permissions that they need.
func (r permissionRow) with(place int, prefix string) (line, key string) {
	words := slices.Clone(r.words)
	for i, word := range words {
		if i == place {
			key = prefix + word[1:]
			words[i] = key
		} else if isKey(word) {
			words[i] = strings.ToLower(word[:1]) + "/" + word[1:]
		}
	}
	return strings.Join(words, " "), key
}

// fill makes a key of each type.
func fill(c *testClient, prefix string) {
	commands := strings.Split(strings.ReplaceAll("MULTI,DEL /v /h /s /l /z /x,SET /v 1,HSET /h a 1,SADD /s a,RPUSH /l a,ZADD /z 1 a,"+
		"XADD /x 1-1 a b,XGROUP CREATE /x g 0,XREADGROUP GROUP g c STREAMS /x >,EXEC", "/", prefix), ",")
	c.send(commands...)
	for range commands {
		c.read()
	}
}

// all sends commands together, and returns all replies.
func (c *testClient) all(commands ...string) (replies string) {
	c.send(commands...)
	for range commands {
		replies += c.read() + "\n"
	}
	return replies
}

func TestPermissionsOfEveryCommand(t *testing.T) {
	s := startWithUsers(t, Config{})
	password := s.grant("ann", annsPermissions)
	root, ann := s.dial(), s.logIn("ann", password)
	fill(root, "r/")
	fill(root, "x/")
	root.do("WATCH r/v r/h r/s r/l r/z r/x x/v x/h x/s x/l x/z x/x", "OK")
	ways := map[string]func(c *testClient, line string) string{
		"alone": func(c *testClient, line string) string { return c.all(line) },
		"MULTI": func(c *testClient, line string) string { return c.all("MULTI", line, "EXEC") },
		"Lua": func(c *testClient, line string) string {
			return c.all("EVAL return(redis.call(unpack(ARGV))) 0 " + line)
		},
		"MULTI before a loss of rights": func(c *testClient, line string) string {
			s.grant("ann", perm.All)
			c.do("MULTI", "OK", line, "QUEUED")
			s.grant("ann", annsPermissions)
			return c.all("EXEC")
		},
	}
	for _, row := range readPermissionRows(t) {
		if i := slices.Index(row.words, "SHA"); i > 0 {
			row.words[i] = ann.ask("SCRIPT LOAD return(redis.call('get',KEYS[1]))")
		}
		cl, entry := newCall([][]byte{[]byte(row.words[0])})
		for way, run := range ways {
			if way == "Lua" && (entry.Blocks(nil) || cl.own != nil && !cl.has(inScripts)) ||
				strings.HasPrefix(way, "MULTI") && cl.has(notQueued|notInMulti) {
				continue
			}
			check := func(c *testClient, line string, ok func(reply string) bool) {
				if reply := run(c, line); !ok(reply) {
					t.Errorf("%s, %s: %s", line, way, reply)
				}
			}
			c := ann
			if cl.own != nil { // it may change the connection
				c = s.logIn("ann", password)
			} else if entry.Flags&command.Write != 0 {
				fill(ann, "w/")
			}
			for i, word := range row.words {
				if !isKey(word) {
					continue
				}
				line, key := row.with(i, "x/")
				denied := func(reply string) bool {
					return strings.Contains(reply, noRead+key+"' ") || strings.Contains(reply, noWrite+key+"' ")
				}
				check(c, line, denied)
				// After a loss of permissions it may succeed if it changes nothing. WATCH checks
				// that.
				if line, key = row.with(i, "r/"); word[0] == 'W' {
					check(c, line, func(reply string) bool { return denied(reply) || strings.HasSuffix(way, "rights") })
				}
			}
			if entry.Flags&command.Blocking != 0 {
				fill(ann, "w/")
			}
			line, _ := row.with(-1, "")
			check(c, line, func(reply string) bool {
				if row.needsAll {
					return strings.Contains(reply, noRun+row.words[0])
				}
				reply = strings.NewReplacer("errorstat_NOPERM", "", "errorstat_ERR", "").Replace(reply)
				return !strings.Contains(reply, "NOPERM") && (!strings.Contains(reply, "ERR") || cl.has(notQueued))
			})
		}
	}
	if got := root.all("MULTI", "EXISTS x/v x/h x/s x/l x/z", "EXEC"); got != "OK\nQUEUED\n[5]\n" {
		t.Errorf("a key that ann may not write has changed: %q", got)
	}
}

// A permissionScenario gets a server, a client of "default" and one of "ann". Its name is that of
// the mutant that it catches.
type permissionScenario func(s *usersServer, root, ann *testClient)

func (play permissionScenario) run(t testing.TB) {
	s := startWithUsers(t, Config{})
	play(s, s.dial(), s.logIn("ann", s.grant("ann", annsPermissions)))
}

func TestPermissions(t *testing.T) {
	for name, play := range permissionScenarios {
		t.Run(name, func(t *testing.T) { play.run(t) })
	}
}

// forge gives ann a root that points at the elements of a foreign hash.
func forge(s *usersServer, root *testClient) {
	root.do("HSET x/h card 4711", "1")
	value, err := s.db.Get(s.t.Context(), "x/h")
	if err == nil {
		err = s.db.Update(s.t.Context(), func(ctx context.Context, tx *client.Txn) error { return tx.Put(ctx, "w/h", value) })
	}
	if err != nil {
		s.t.Fatal(err)
	}
}

var permissionScenarios = map[string]permissionScenario{
	"redis-read-unchecked": func(_ *usersServer, root, ann *testClient) {
		root.do("MSET x/a 1 r/a 2", "OK", "HSET x/ha f 3", "1")
		ann.do("RPUSH w/l a", "1", "SORT w/l BY r/* GET r/*", "[2]", "SORT w/l BY x/*", noRead+"x/a' key",
			"SORT w/l ALPHA GET x/*", noRead+"x/a' key", "SORT_RO w/l ALPHA GET x/h*->f", noRead+"x/ha' key")
	},
	"redis-write-unchecked": func(s *usersServer, root, ann *testClient) {
		ann.send("PING", "BLPOP w/q 0")
		ann.expect("PONG")
		other := s.block("BLPOP w/q 0")
		s.grant("ann", perm.Permissions{Read: []string{"w/"}})
		root.do("RPUSH w/q job", "1")
		ann.expect(noWrite + "w/q' key")
		other.expect("[w/q job]")
	},
	"redis-step-unchecked": func(s *usersServer, root, ann *testClient) {
		s.delegated.add(stepKeys{"w/n": true})
		ann.do("MULTI", "OK", "INCR w/n", "QUEUED", "GET r/a", "QUEUED")
		resume := s.pause("get", ann, "EXEC")
		s.grant("ann", perm.Permissions{Read: []string{""}})
		resume()
		ann.expect("[" + noWrite + "w/n' key nil]")
		root.do("EXISTS w/n", "0")
	},
	"redis-group-unchecked": func(s *usersServer, root, ann *testClient) {
		root.all("XADD w/s 1-1 a b", "XGROUP CREATE w/s g 0")
		ann.do("MULTI", "OK", "XREADGROUP GROUP g c STREAMS w/s >", "QUEUED")
		s.grant("ann", perm.Permissions{Read: []string{"w/"}})
		ann.do("EXEC", "["+noWrite+"w/s' key]")
	},
	"redis-denial-is-late": func(_ *usersServer, root, ann *testClient) {
		ann.do("MULTI", "OK", "SET w/a 1", "QUEUED", "SET r/a 1", noWrite+"r/a' key", "EXEC", "EXECABORT ...",
			"BLPOP r/q 0", noWrite+"r/q' key", "GET \x00a", noRead+"\x00a' key", "GET ", noRead+"' key", "GET w", noRead+"w' key")
		root.do("EXISTS w/a r/a", "0")
	},
	"redis-script-is-default": func(_ *usersServer, root, ann *testClient) {
		sha := root.ask("SCRIPT LOAD return(redis.pcall('set','x/'..'a',1))")
		ann.do("EVALSHA "+sha+" 0", noWrite+"x/a' key")
		root.do("EXISTS x/a", "0", "EVALSHA "+sha+" 0", "OK")
	},
	"redis-batch-has-one-user": func(s *usersServer, root, _ *testClient) {
		ann := acl.New(audit.Who{User: "ann"}, annsPermissions, &s.denials)
		var batch []*request
		for i, u := range []*acl.User{nil, ann, nil} {
			cl, _ := newCall([][]byte{[]byte("incr"), []byte("x/n")})
			batch = append(batch, &request{w: &resp.Writer{Buf: fmt.Append(nil, i)}, user: u, single: [1]call{cl}})
		}
		s.execute(s.ctx, batch)
		got := fmt.Sprintf("%s%s%s", batch[0].w.Buf, batch[1].w.Buf, batch[2].w.Buf)
		if want := "0:1\r\n1-" + noRead + "x/n' key\r\n2:2\r\n"; got != want {
			s.t.Fatalf("got %q, want %q", got, want)
		}
		root.do("GET x/n", "2")
	},
	"redis-error-names-any-key": func(s *usersServer, _, _ *testClient) {
		mine, theirs := &request{w: new(resp.Writer), user: acl.New(audit.Who{}, annsPermissions, nil)}, &request{w: new(resp.Writer)}
		fail([]*request{mine, theirs}, &client.Error{Op: "commit", Key: "x/secret", Kind: client.ErrConflict})
		if a, b := string(mine.w.Buf), string(theirs.w.Buf); strings.Contains(a, "secret") || !strings.HasPrefix(a, "-UNAVAILABLE") || !strings.Contains(b, "secret") {
			s.t.Fatalf("%q and %q", a, b)
		}
	},
	"redis-watch-outlives-right": func(s *usersServer, _, ann *testClient) {
		ann.do("WATCH x/a", noRead+"x/a' key", "MULTI", "OK", "EXEC", "EXECABORT ...", "WATCH r/a", "OK", "MULTI", "OK")
		s.grant("ann", perm.Permissions{Write: []string{"w/"}})
		ann.do("EXEC", "EXECABORT Transaction discarded because of: "+noRead+"r/a' key")
	},
	"redis-exec-keeps-rights": func(s *usersServer, root, ann *testClient) {
		s.grant("ann", perm.Permissions{Write: []string{""}})
		ann.do("DBSIZE", "0", "MULTI", "OK", "CLIENT KILL USER default", "QUEUED")
		s.grant("ann", annsPermissions)
		ann.do("EXEC", "["+noRun+"client|kill...")
		root.do("PING", "PONG")
	},
	"redis-flush-unchecked": func(s *usersServer, _, ann *testClient) {
		s.grant("ann", perm.All)
		ann.do("SET w/a 1", "OK", "MULTI", "OK", "FLUSHALL", "QUEUED")
		s.grant("ann", annsPermissions)
		ann.do("EXEC", "["+noRun+"flushall...")
	},
	"redis-any-root-counts": func(s *usersServer, root, ann *testClient) {
		forge(s, root)
		ann.do("RPUSH w/l h", "1")
		for _, line := range []string{"HGET w/h card", "HSET w/h card 0", "COPY w/h w/c", "SORT w/l ALPHA GET w/*->card", "MEMORY USAGE w/h"} {
			ann.do(line, noRead+"w/h' key: it refers to the elements of another key...")
		}
		ann.do("DEL w/h", "1")
		root.do("HGET x/h card", "4711", "RENAME x/h w/h", "OK")
		ann.do("RENAME w/h w/g", "OK", "HGET w/g card", "4711")
	},
	"redis-reply-skips-owner": func(s *usersServer, root, ann *testClient) {
		root.do("HSET w/h card 4711", "1")
		stored, err := s.db.Get(s.ctx, "w/h")
		root.do("RENAME w/h x/h", "OK")
		if err = cmp.Or(err, s.db.Put(s.ctx, "w/h", stored)); err != nil {
			s.t.Fatal(err)
		}
		root.do("HGET w/h card", "4711")
		ann.do("HGET w/h card", noRead+"w/h' key: it refers to the elements of another key...")
	},
	"redis-rename-adopts-root": func(s *usersServer, root, ann *testClient) {
		forge(s, root)
		ann.do("RENAME w/h w/g", noRead+"w/h' key...")
	},
	"redis-scan-unfiltered": func(s *usersServer, root, ann *testClient) {
		root.do("MSET a 1 r/1 1 r/2 1 s 1 w/1 1 w/2/a 1 x/1 1 \x00 1", "OK")
		s.grant("ann", perm.Permissions{Write: []string{"w/2", "w/"}, Read: []string{"w/", "r/"}})
		ann.do("KEYS *", "[r/1 r/2 w/1 w/2/a]", "KEYS w/2*", "[w/2/a]", "KEYS r*", "[r/1 r/2]", "KEYS x*", "[]", "KEYS \x00*", "[]",
			"EVAL return(redis.call('keys','?/1')) 0", "[r/1 w/1]")
		cursor, keys, _ := strings.Cut(ann.ask("SCAN 0 COUNT 3")[1:], " ")
		if keys != "[r/1 r/2 w/1]]" {
			s.t.Fatal(keys)
		}
		ann.do("SCAN "+cursor, "[0 [w/2/a]]")
	},
	"redis-message-unchecked": func(s *usersServer, root, ann *testClient) {
		ann.do("PSUBSCRIBE x*", noRead+"x*' channel", "PSUBSCRIBE *", "[psubscribe * 1]", "SUBSCRIBE w/c", "[subscribe w/c 2]")
		s.grant("ann", perm.Permissions{Read: []string{"r/"}})
		root.all("PUBLISH x/c foreign", "PUBLISH w/c lost", "PUBLISH r/c mine")
		ann.expect("[pmessage * r/c mine]")
	},
	"redis-event-by-channel": func(s *usersServer, root, ann *testClient) {
		s.grant("ann", perm.Permissions{Read: []string{"r/", "__key"}})
		root.do("CONFIG SET notify-keyspace-events KEA", "OK")
		ann.do("PSUBSCRIBE __key*", "[psubscribe __key* 1]")
		root.do("SET x/{a} 1", "OK", "SET r/{a} 1", "OK")
		ann.expect("[pmessage __key* __keyspace@0__:r/{a} set]", "[pmessage __key* __keyevent@0__:set r/{a}]")
	},
	"redis-channels-unfiltered": func(s *usersServer, _, ann *testClient) {
		s.dial().all("SUBSCRIBE x/c", "SUBSCRIBE r/c", "SUBSCRIBE __keyspace@0__:x/a")
		ann.do("PUBSUB CHANNELS", "[r/c]", "SUBSCRIBE __keyspace@0__:x/a", noRead+"...", "PSUBSCRIBE __keyspace@0__:x*", noRead+"...",
			"SUBSCRIBE __keyspace@0__:r/a", "[subscribe ...", "SUBSCRIBE __keyevent@0__:del", "[subscribe ...",
			"PSUBSCRIBE __keyspace@0__:r*", "[psubscribe ...", "PSUBSCRIBE __keyevent@*__:expired", "[psubscribe ...")
	},
	"redis-script-sees-all-channels": func(s *usersServer, _, ann *testClient) {
		s.dial().all("SSUBSCRIBE x/c", "SSUBSCRIBE r/c")
		ann.do("EVAL return(redis.call('pubsub','shardchannels')) 0", "[r/c]")
	},
	"redis-publish-unchecked": func(s *usersServer, _, ann *testClient) {
		ann.do("MULTI", "OK", "PUBLISH w/c m", "QUEUED")
		s.grant("ann", perm.Permissions{Read: []string{""}})
		ann.do("EXEC", "["+noWrite+"w/c' channel]")
	},
}

// The position of RANDOMKEY is shared, so it can be before, among or after the keys of a user.
func TestRandomKeyOfAUser(t *testing.T) {
	permissionScenario(func(_ *usersServer, root, ann *testClient) {
		line := "MSET"
		for i := range 200 {
			line += fmt.Sprintf(" a/%d 1 s/%[1]d 1 x/%[1]d 1", i)
		}
		root.do(line, "OK")
		ann.do("RANDOMKEY", "nil", "SET w/a 1", "OK")
		for range 6 {
			root.ask("RANDOMKEY")
			ann.do("RANDOMKEY", "w/a")
		}
	}).run(t)
}

// A batch that stalls after a conflict names two keys, which may be those of other users.
func TestErrorsHideTheKeysOfOthers(t *testing.T) {
	err := &client.Error{Op: "update", Key: "tax/1", Kind: client.ErrUnavailable, Cause: fmt.Errorf("silent, after a %w on %q", client.ErrConflict, "tax/2")}
	for prefix, shown := range map[string]int{"bill/": 0, "": 2} {
		reply := errorReply(errorFor(acl.New(audit.Who{}, perm.Permissions{Read: []string{prefix}}, nil), err))
		if strings.Count(reply, "tax/") != shown || !strings.HasPrefix(reply, "UNAVAILABLE") {
			t.Errorf("a reader of %q gets %s", prefix, reply)
		}
	}
}
