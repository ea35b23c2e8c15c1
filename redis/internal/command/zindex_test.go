package command

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/redis/internal/encoding"
	"github.com/anodekv/anode/redis/internal/resp"
)

// tinyShape gives a few hundred members an index of several levels.
var tinyShape = indexShape{run: 2, parts: 2, scanned: 12, deleted: 5}

func (h *harness) rootOf(key string) encoding.Root {
	h.t.Helper()
	value, err := h.db.Get(h.t.Context(), key)
	h.must(err)
	root, _ := encoding.DecodeRoot(value)
	return root
}

// electedCleaner returns a clean-up that works whether or not another one does.
func (h *harness) electedCleaner() *cleaner {
	cl := newCleaner(h.Store)
	cl.elected = time.Now().Add(time.Hour)
	return cl
}

func (h *harness) tidyUp() {
	h.t.Helper()
	h.must(h.electedCleaner().pass(h.t.Context()))
}

// wantTidy requires that a sorted set has no keys but those of its members and its index, and that
// each run has the members that it counts. It returns the number of nodes.
func (h *harness) wantTidy(key string) (nodes int64) {
	h.t.Helper()
	root := h.rootOf(key)
	var w resp.Writer
	tx := h.db.Begin()
	defer tx.Rollback()
	c := call{ctx: h.t.Context(), store: h.Store, tx: tx, w: &w}
	h.must(c.execute(&Command{run: func(c *call) {
		z := sortedSet{c.open(key, encoding.SortedSet)}
		var members changes
		for suffix := range z.scores(allScores, false, 0) {
			members = append(members, encoding.Part{Start: suffix})
		}
		x := z.index()
		for todo := []*subtree{x.top}; len(todo) > 0 && z.Index.Exists; todo = todo[1:] {
			t := todo[0]
			if n := len(members.within(t.interval)); int64(n) != t.count {
				h.t.Errorf("%s: a subtree counts %d members, and has %d", key, t.count, n)
			}
			if t.id != 0 {
				x.load(t)
				todo, nodes = append(todo, t.parts...), nodes+1
			}
		}
	}}))
	if len(w.Buf) > 0 || root.Index.Hides || root.Index.Unsplit || h.lacksIndex(&root) {
		h.t.Fatalf("%s: %+v %q", key, root, w.Buf)
	}
	for letter, want := range map[string]int64{encoding.ByName: root.Count, encoding.ByScore: root.Count, encoding.AtNode(0)[:1]: nodes, "w": h.countStubs(&root)} {
		if n := h.countStored(root.Elements() + letter); n != want {
			h.t.Fatalf("%s has %d keys of kind %q, want %d", key, n, letter, want)
		}
	}
	return nodes
}

// sortedCommands draws commands for two sorted sets. In "e" all scores are equal.
type sortedCommands struct {
	*rand.Rand
	rename func(string) string
}

func (r sortedCommands) one(choices ...string) string { return choices[r.IntN(len(choices))] }

func (r sortedCommands) name() string {
	switch n := r.IntN(300); {
	case n < 3: // as long as a name can be
		return fmt.Sprint(n) + strings.Repeat("\xff", 4073)
	case n == 3:
		return ""
	case n < 60:
		return strings.Repeat("2", 300) + fmt.Sprint(n)
	default:
		return r.rename(fmt.Sprint(n))
	}
}

func (r sortedCommands) next(growing bool) string {
	key, score := "z", func() string { return r.one("7", "-inf", "inf", fmt.Sprint(r.IntN(60)-20), fmt.Sprint(r.IntN(60)-20)) }
	by, count, bound := "score", "zcount", func() string { return r.one("", "(") + score() }
	if r.IntN(2) == 0 {
		key, score = "e", func() string { return "7" }
		by, count, bound = "lex", "zlexcount", func() string {
			return r.one("-", "+", "["+r.rename(fmt.Sprint(r.IntN(300))), "("+r.rename(fmt.Sprint(r.IntN(300))))
		}
	}
	forms := []string{
		"zadd K S M", "zadd K ch S M S M S M", "zrem K M", "zrem K M M M M M M M M M M", "zincrby z S M", "zpopmin K", "zpopmax K",
		"zrank K M", "zrevrank K M", "zmscore K M M M", "zcard K", count + " K B B", "zrange K I I withscores", "zrevrange K I I",
		"zrangeby" + by + " K B B limit N 3", "zrevrangeby" + by + " K B B limit N -1", "zinter 2 z e", "zrandmember K 1000",
		"zadd K" + strings.Repeat(" S M", 40),
	}
	if !growing {
		forms = append(forms, "zremrangebyrank K I I", "zremrangebyrank K N N", "zremrangeby"+by+" K B B", "zpopmin K N", "zpopmax K N",
			"copy K c replace", "zrangestore c K I I", "zrange c I I", "zremrangebyrank c N N")
	}
	words := strings.Fields(r.one(forms...))
	for i, word := range words {
		if draw := map[string]func() string{
			"K": func() string { return key }, "S": score, "M": r.name, "B": bound,
			"N": func() string { return fmt.Sprint(r.IntN(60)) }, "I": func() string { return fmt.Sprint(r.IntN(400) - 200) },
		}[word]; draw != nil {
			words[i] = draw()
		}
	}
	return strings.Join(words, " ")
}

// compare sends transaction n to both servers. The sets grow and shrink by turns.
func (r sortedCommands) compare(redis *reference, n int) {
	lines := make([]string, 1+r.IntN(4))
	for i := range lines {
		lines[i] = r.next(n%100 < 50)
	}
	got, want := redis.h.run(lines...), redis.run(lines...)
	for i, line := range lines {
		if canonical(line, got[i]) != canonical(line, want[i]) {
			redis.h.t.Fatalf("transaction %d, %.200q: got %.300q, Redis says %.300q", n, line, got[i], want[i])
		}
	}
}

// Sorted sets begin without an index, and then grow and shrink. Members return to ranges that are
// still hidden, because the clean-up runs seldom.
func TestIndexedSetsReplyAsInRedis(t *testing.T) {
	h, r := start(t), sortedCommands{rand.New(rand.NewPCG(3, uint64(*transactions))), strings.Clone}
	h.shape = tinyShape
	redis, finish := startRedis(h), h.withoutIndexes()
	var most, shrunk, hidden int64
	for n := 1; n <= *transactions/3; n++ {
		r.compare(redis, n)
		if n == 40 {
			finish()
		}
		for _, key := range []string{"z", "e", "c"} {
			if n%50 == 0 && h.do("exists " + key)[0] == "1" {
				if h.rootOf(key).Index.Hides {
					hidden++
				}
				h.tidyUp()
				if nodes := h.wantTidy(key); nodes > most {
					most = nodes
				} else if nodes < most/2 {
					shrunk++
				}
			}
		}
	}
	if most < 10 || shrunk == 0 || hidden == 0 {
		t.Errorf("the commands are too tame: at most %d nodes, %d small indexes, %d sets with hidden members", most, shrunk, hidden)
	}
}

// A stored sorted set without an index gets one, and keeps its ID, its members and its expiry.
func TestAnOldSetGetsItsIndex(t *testing.T) {
	h := start(t)
	h.shape = tinyShape
	asOld := func() string {
		value, err := h.db.Get(t.Context(), "z")
		h.must(err)
		count := binary.BigEndian.Uint64(value[12:])
		return fmt.Sprintf("%c %t %x %s", value[3], 0 < count && count < 1<<48, value[4:12], value[28:])
	}
	finish := h.withoutIndexes()
	h.run("zadd z"+numbered("# #", 100), "zremrangebyrank z 0 19", "expireat z 4000000000")
	h.tidyUp()
	h.wantStored(1, 160)
	before := asOld()
	finish()
	h.tidyUp()
	if after := asOld(); !strings.HasPrefix(before, "z true") || after != "h"+before[1:] || h.countStored(encoding.Owners) != 1 {
		t.Errorf("an old server sees %q, and then %q", before, after)
	}
	h.wantTidy("z")
	h.want("type z", "zset")
	h.want("hget z 50", "WRONGTYPE*")
	h.want("zrank z 50", "30")
	h.want("expiretime z", "4000000000")
	h.run("zrem z" + numbered("#", 100))
	h.tidyUp()
	h.wantStored(0, 0)
}

func TestTheCleanUpSparesMembersThatHaveReturned(t *testing.T) {
	h := start(t)
	h.shape = tinyShape
	h.run("zadd z"+numbered("# #", 20), "zremrangebyscore z 0 17")
	prefix := h.rootOf("z").Elements()
	pairs, err := h.db.Scan(t.Context(), client.ScanOptions{Prefix: prefix + encoding.ByScore})
	h.must(err)
	var keys []string
	for _, pair := range pairs {
		keys = append(keys, pair.Key)
	}
	h.want("zscan z 0", "0 18 18 19 19")
	h.want("zadd z 1 1 30 2", "2")
	h.must((&purge{cleaner: h.electedCleaner(), prefix: prefix}).deleteKeys(t.Context(), keys))
	h.want("zrange z 0 -1", "1 18 19 2")
	h.tidyUp()
	h.want("zadd z 3 3", "1") // a second clean-up is still at work on the range
	h.must((&purge{cleaner: h.electedCleaner(), prefix: prefix}).deleteKeys(t.Context(), keys))
	h.want("zrange z 0 -1", "1 3 18 19 2")
	h.want("zmscore z 1 2 3 4", "1 30 3 ")
	h.wantTidy("z")
}

func TestARemovalStaysIfAShardLosesDeletes(t *testing.T) {
	h := start(t)
	h.shape = tinyShape
	h.run("zadd z"+numbered("# #", 20), "zremrangebyscore z 0 17")
	p := &purge{cleaner: h.electedCleaner(), prefix: h.rootOf("z").Elements()}
	value, err := h.db.Get(t.Context(), p.prefix+encoding.AtRemovals)
	h.must(err)
	byScore := p.prefix + encoding.AtScore(5, "5")
	h.must(p.deleteKeys(t.Context(), []string{byScore}))
	h.must(h.db.Put(t.Context(), byScore, nil))
	h.must(h.db.Put(t.Context(), p.prefix+encoding.AtName("5"), encoding.EncodeScore(5)))
	if err := p.drop(t.Context(), encoding.DecodeRemovals(value).List); !errors.Is(err, errDeletesLost) {
		t.Error(err)
	}
	h.tidyUp()
	h.want("zscore z 5", "")
	h.wantTidy("z")
}

func TestRemovalsBeyondTheirLimitDeleteAtOnce(t *testing.T) {
	h := start(t)
	h.shape = tinyShape
	const n = maxRemovals + 3
	h.run("zadd z" + numbered("# #", 6*n+1))
	h.run(strings.Split(strings.Repeat(";zremrangebyrank z 0 5", n)[1:], ";")...)
	h.want("zrange z 0 -1", fmt.Sprint(6*n))
	if left := h.countStored(h.rootOf("z").Elements() + encoding.ByName); left != 6*maxRemovals+1 {
		t.Errorf("%d keys by name", left)
	}
	h.tidyUp()
	h.wantTidy("z")
}

// The keys of 200 such members are more than a transaction can delete.
func TestARangeOfLongNamesIsRemoved(t *testing.T) {
	h := start(t)
	for _, letter := range []string{"a", "b", "c", "d"} {
		h.run("zadd z" + numbered("# #"+strings.Repeat(letter, 4000), 50))
	}
	h.want("zremrangebyscore z 0 48", "196")
	h.tidyUp()
	h.wantTidy("z")
	h.want("zcount z -inf inf", "4")
}
