package command

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/redis/internal/encoding"
	"github.com/anodekv/anode/redis/internal/resp"
)

func TestStringsAreSharedWithTheSDK(t *testing.T) {
	h := start(t)
	h.want("set a text", "OK")
	if value, err := h.db.Get(t.Context(), "a"); err != nil || string(value) != "text" {
		t.Errorf("the SDK reads %q, %v", value, err)
	}
	h.must(h.db.Put(t.Context(), "n", []byte("41")))
	h.want("incr n", "42")
}

func TestAStringCannotPoseAsARoot(t *testing.T) {
	h := start(t)
	root := encoding.Root{Type: encoding.Hash, Count: 1}
	for _, s := range []string{string(root.Encode()), "\x00\xffAv", "\x00\xffA"} {
		h.want("set k "+s, "OK")
		h.want("type k", "string")
		h.want("get k", s)
	}
}

func TestClientsCannotReachReservedKeys(t *testing.T) {
	h := start(t)
	h.want("set "+encoding.ID{Tag: "t"}.Elements()+" v", "OK")
	h.wantStored(0, 0)
	h.want("hset h f v", "1")
	h.want("dbsize", "2")
	h.want("keys *", encoding.ID{Tag: "t"}.Elements()+" h")
	h.want("keys \x00e*", encoding.ID{Tag: "t"}.Elements())
}

func TestEachElementHasAKeyOnTheShardOfItsRoot(t *testing.T) {
	h := start(t)
	for _, name := range split(numbered("a}b# {#}x {}# a{b{#}} {# \x00{#}", 8)) {
		key := encoding.Key(0, name)
		id := encoding.NewID(key)
		if shard := h.db.ShardOf(key); h.db.ShardOf(id.Elements()+"{f}") != shard || h.db.ShardOf(id.Owner()) != shard {
			t.Errorf("the elements of %q are on another shard", name)
		}
	}
	h.run("hset h a 1 b 2", "sadd s a b", "rpush l a b", "zadd z 1 a 2 b")
	h.wantStored(4, 10)
	h.run("hdel h a b", "srem s a b", "lpop l 2", "zpopmin z 2")
	h.wantStored(0, 0)
}

// expire lets a key expire, and waits for that.
func (h *harness) expire(key string) {
	h.want("pexpire "+key+" 1", "1")
	for began := time.Now(); h.do("exists " + key)[0] == "1"; time.Sleep(time.Millisecond) {
		if time.Since(began) > time.Minute {
			h.t.Fatalf("%s does not expire", key)
		}
	}
}

func TestOldFieldsDoNotReturn(t *testing.T) {
	h := start(t)
	h.want("hset h old 1", "1")
	h.expire("h")
	h.want("hset h new 2", "1")
	h.want("hexists h old", "0")
}

func TestChangesKeepATimeToLive(t *testing.T) {
	h := start(t)
	h.run("set v 1 ex 10000", "incr v", "sadd s a", "expire s 10000", "sadd s b")
	h.run("append v 0", "srem s a", "rename s t")
	for _, key := range []string{"v", "t"} {
		if ttl, _ := strconv.Atoi(h.do("ttl " + key)[0]); ttl < 9000 || ttl > 10000 {
			t.Errorf("%s has %d s", key, ttl)
		}
	}
}

func TestTheLongestTimesDoNotOverflow(t *testing.T) {
	h := start(t)
	h.run("set a 1 ex 9000000000000000", "set b 1 pxat 9223372036854775807")
	h.want("ttl a", "[89]???????????????")
	h.want("pexpiretime b", "9223372036854775000")
	for _, ms := range []int64{farStart - 1, farStart, farStart + 1, 33177117420123, farStart + exactTimes - 1, 9e18} {
		at := strconv.FormatInt(ms, 10)
		h.run("sadd s a", "pexpireat s "+at)
		h.run("sadd s b", "rename s t")
		h.want("pexpiretime t", at)
	}
	h.want("expire a 8000000000000000 gt", "0")
	h.want("expire a 10000000000 lt", "1")
	if ttl, _ := strconv.ParseInt(h.do("ttl a")[0], 10, 64); ttl < 1e10-1000 || ttl > 1e10 {
		t.Errorf("a has %d s", ttl)
	}
	h.must(h.db.Put(t.Context(), "sdk", nil, client.ExpiresAt(time.Unix(1e12, 0))))
	h.want("expiretime sdk", "9223372037")
}

func TestFlushAndCleanUpTakeManyPages(t *testing.T) {
	h := start(t)
	h.run(strings.Split(numbered("sadd s# a;", pageKeys+9)[1:]+" set v 1", "; ")...)
	h.want("flushall", "OK")
	h.want("dbsize", "0")
	h.must(newCleaner(h.Store).pass(t.Context()))
	h.wantStored(0, 0)
}

// WATCH reads only the root. It must notice each change, and nothing else.
func TestOnlyChangesWriteTheRoot(t *testing.T) {
	h := start(t)
	h.run("hset h a 1", "rpush l a b", "zadd z 1 a 2 b", "sadd s a")
	for line, changes := range map[string]bool{
		"hset h a 2": true, "hincrby h a 1": true, "lset l 0 c": true, "zincrby z 1 b": true, "lmove l l left left": true,
		"hdel h x": false, "sadd s a": false, "zadd z 1 a": false, "lrem l 0 x": false, "del x": false, "sunionstore x y": false,
	} {
		watcher := h.db.Begin()
		h.in(watcher, "exists "+string(split(line)[1]))
		h.run(line)
		if err := watcher.Commit(t.Context()); errors.Is(err, client.ErrConflict) != changes {
			t.Errorf("after %q the watcher gets %v", line, err)
		}
	}
}

func TestAFailedCommandWritesNothing(t *testing.T) {
	h := start(t)
	long, large := strings.Repeat("k", encoding.MaxKeyBytes), strings.Repeat("v", encoding.MaxValueBytes)
	h.run("rpush l a", "sadd s "+long[:4000], "set "+long+" "+large, "set v 1")
	for line, want := range map[string]string{
		"mset a 1 b x" + large:               "ERR string exceeds*",
		"mset a 1 x" + long + " 2":           "ERR key is too long*",
		"sadd " + long[1:] + " a":            "ERR key is too long*",
		"rpush l" + numbered("#", maxWrites): "ERR the command writes more than*",
		"rpoplpush l v":                      "WRONGTYPE*",
		"setrange a 9223372036854775807 x":   "ERR string exceeds*",
		"setbit a 4294967295 1":              "ERR string exceeds*",
		"lcs " + long + " " + long:           "ERR strings are too long*",
		"srandmember s -4000000000":          "ERR the command reads more than*",
	} {
		h.want(line, want)
		h.want("dbsize", "4")
		h.wantStored(2, 2)
	}
}

// A transaction reads a root, and then the elements change. Its commands must neither crash nor
// commit.
func TestAnOutdatedRootEndsInAConflict(t *testing.T) {
	h := start(t)
	for _, line := range []string{"lpop l", "blpop l 0", "lindex l 1", "lrem l 0 a", "bzpopmin z 0", "zrangebylex z - +", "srandmember s -3", "spop s"} {
		h.run("rpush l a b", "zadd z 1 a", "sadd s a")
		tx := h.db.Begin()
		h.in(tx, "exists l z s")
		h.run("lpop l 2", "zrem z a", "srem s a")
		h.in(tx, line)
		if err := tx.Commit(t.Context()); !errors.Is(err, client.ErrConflict) {
			t.Errorf("%s: %v", line, err)
		}
	}
}

func TestAListLargerThanATransaction(t *testing.T) {
	h := start(t)
	const n = basicWrites + 16
	for range 2 {
		h.run("rpush l" + numbered("#", n/2))
	}
	if got := len(h.do("lrange l 0 -1")); got != n {
		t.Errorf("%d elements", got)
	}
	h.want("rename l m", "OK")
	h.want("expireat m 4000000000", "1")
	h.want("lrem m 1 2", "1")
	tx := h.db.Begin()
	if reply := h.in(tx, "del m"); reply != ":1\r\n" {
		t.Error(reply)
	}
	tx.Rollback()
	h.want("ltrim m 1 3", "OK")
	h.must(newCleaner(h.Store).pass(t.Context()))
	h.wantStored(1, 3)
	h.want("lrange m 0 -1", "1 3 4")
	h.want("expiretime m", "4000000000")
}

func TestABlockingCommandSaysWhatItWaitsFor(t *testing.T) {
	h := start(t)
	h.run("set v 1")
	args := split("blmove v l left left 1.5")
	if wait, err := h.Run(t.Context(), h.db.Begin(), nil, 0, Lookup(args[0]), args, new(resp.Writer)); wait != nil || err != nil {
		t.Errorf("a string is an error at first: %v, %v", wait, err)
	}
	wait, err := h.Resume(t.Context(), h.db.Begin(), nil, 0, Lookup(args[0]), args, new(resp.Writer))
	if wait == nil || wait.Timeout != 1500*time.Millisecond {
		t.Errorf("resumed: %v, %v", wait, err)
	}
}

func TestErrorsOfTheSDKAreNoReplies(t *testing.T) {
	h := start(t)
	h.db.Close()
	var w resp.Writer
	if _, err := h.Run(t.Context(), h.db.Begin(), nil, 0, Lookup([]byte("MGet")), split("mget a"), &w); !errors.Is(err, client.ErrClosed) || len(w.Buf) > 0 {
		t.Errorf("%v, %q", err, w.Buf)
	}
}

// iterate runs a scan to its end. "#" stands for the cursor.
func (h *harness) iterate(line string, each func(page []string)) {
	for cursor := "0"; ; {
		reply := h.do(strings.Replace(line, "#", cursor, 1))
		_, err := strconv.ParseUint(reply[0], 10, 53)
		h.must(err)
		each(reply[1:])
		if cursor = reply[0]; cursor == "0" {
			return
		}
	}
}

func TestALiteralPrefixLimitsAScan(t *testing.T) {
	h := start(t)
	h.run("mset m1 v" + numbered("a# v z# v", 20))
	h.want("scan 0 match m* count 2", "0 m1")
}

func TestScansReturnEverythingOnce(t *testing.T) {
	h := start(t)
	members := numbered("#", 2*smallCollection)
	for i, seen := 0, map[uint32]string{}; ; i++ { // two members with the same hash
		name := "m" + strconv.Itoa(i)
		if twin, ok := seen[encoding.NameHash(name)]; ok {
			members += " " + twin + " " + name
			break
		}
		seen[encoding.NameHash(name)] = name
	}
	h.run("sadd s"+members, "mset"+numbered("k# v \x00# v", 20))
	for line, want := range map[string]string{"sscan s # count 1": members, "scan # count 3 type string": numbered("k# \x00#", 20)} {
		var got []string
		h.iterate(line, func(page []string) { got = append(got, page...) })
		if slices.Sort(got); !slices.Equal(got, slices.Sorted(strings.FieldsSeq(want))) {
			t.Errorf("%s returns %q", line, got)
		}
	}
}

func TestEveryMemberOfALargeSetIsDrawn(t *testing.T) {
	h := start(t)
	const n = 2 * smallCollection
	h.run("sadd s" + numbered("#", n))
	seen := make(map[string]bool)
	for i := 0; len(seen) < n; i++ {
		if i == 1000 {
			t.Fatalf("only %d members were drawn", len(seen))
		}
		for _, m := range h.do("srandmember s 30") {
			seen[m] = true
		}
	}
}

func TestTheCleanUpDeletesOnlyOrphans(t *testing.T) {
	h := start(t)
	for _, key := range []string{"deleted", "expired", "overwritten", "recreated", "renamed", "kept"} {
		h.run("sadd " + key + " a b")
	}
	h.expire("expired")
	h.run("del deleted recreated", "set overwritten v", "sadd recreated c", "rename renamed moved")
	h.wantStored(7, 13)
	h.must(newCleaner(h.Store).pass(t.Context()))
	h.wantStored(3, 5)
	h.want("sinter kept moved", "a b")
	h.want("smembers recreated", "c")
}

func TestTheCleanUpGetsPastLongStrings(t *testing.T) {
	h := start(t)
	for _, key := range strings.Fields(numbered("{t}#", 9)) {
		h.run("sadd "+key+" a", "set "+key+" "+strings.Repeat("v", 1<<20))
	}
	h.must(newCleaner(h.Store).pass(t.Context()))
	h.wantStored(0, 0)
}

func TestOneServerCleansUp(t *testing.T) {
	h := start(t)
	first, second := newCleaner(h.Store), newCleaner(h.Store)
	h.run("sadd s a", "del s")
	h.must(first.elect(t.Context()))
	if err := second.pass(t.Context()); !errors.Is(err, errNotElected) {
		t.Fatal(err)
	}
	h.wantStored(1, 1)
	h.must(h.db.Update(t.Context(), func(ctx context.Context, tx *client.Txn) error {
		if at, err := tx.Expires(ctx, electionKey); err != nil || at.IsZero() {
			t.Errorf("the election never ends: %v", err)
		}
		return tx.Delete(ctx, electionKey)
	}))
	h.must(second.pass(t.Context()))
	h.wantStored(0, 0)
}

func TestTooManyRandomElementsAreRefusedAtOnce(t *testing.T) {
	h := start(t)
	h.run("sadd s a", "hset h a 1", "zadd z 1 a")
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for _, line := range []string{"srandmember s -2000000000", "hrandfield h -2000000000 withvalues", "zrandmember z -2000000000"} {
		h.want(line, "ERR the command reads more than*")
	}
	runtime.ReadMemStats(&after)
	if bytes := after.TotalAlloc - before.TotalAlloc; bytes > 100<<20 {
		t.Errorf("the refusals took %d bytes", bytes)
	}
}
