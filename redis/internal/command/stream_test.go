package command

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/redis/internal/encoding"
)

func init() {
	maps.Copy(placeholders, map[string]string{
		"Q": "x1|x1|x1|x1|x1|x1|x1|x1|x1|x1|x2|x2|v", "G": "g|g|g|g|g|", "C": "c|d|cd|",
		"E": "9|9-0|9-1|9-1|9-2|9-2|9-3|9-3|9-4|9-5|9-6|9-7|9-9|1-1|3|7-1|0|+3|x|-|9-18446744073709551615",
		"R": "E|E|-|+|-|+|(9-1|(9|(0-0|(-", "A": "0|0|0|E|E|$|>",
		"T": "maxlen,I|maxlen,=,9|minid,E|minid,=,E|maxlen,~,9999|minid,~,E,limit,-1|maxlen,3,limit,1|limit,1",
	})
}

// variable matches what depends on the time, or describes the memory of Redis.
var variable = regexp.MustCompile(`(?m)(radix-tree-\w+|idle)\r\n:\d+|^:1\d{12}`)

// idleTime matches the time in a delivery that XPENDING lists.
var idleTime = regexp.MustCompile(`:\d+(\r\n:)`)

func withoutTimes(line, reply string) string {
	if strings.HasPrefix(line, "xpending") {
		return idleTime.ReplaceAllString(reply, "$1")
	}
	return variable.ReplaceAllString(reply, "$1")
}

// streamCommand is randomCommand without those that Redis refuses before they run.
func streamCommand(r *rand.Rand, forms []string) string {
	for {
		line := randomCommand(r, forms)
		args := strings.Split(line, " ")
		arities := map[string]map[string]int{"xgroup": xgroupArities, "xinfo": xinfoArities}[args[0]]
		if arities == nil || (&Command{Arity: arities[args[1]]}).Accepts(len(args)) {
			return line
		}
	}
}

// busyStream makes a stream with pending entries, which random commands seldom do.
var busyStream = strings.Split("del x1;"+numbered("xadd x1 9-# a b;", 8)+" xgroup create x1 g 0; "+
	"xreadgroup group g c count 3 streams x1 >; xreadgroup group g d count 3 streams x1 >", "; ")

// TestSameRepliesAsRedis for streams. They need many commands on few keys to get anywhere.
func TestSameStreamsAsRedis(t *testing.T) {
	h, r := start(t), rand.New(rand.NewPCG(3, 4))
	redis, cleaner := startRedis(h), newCleaner(h.Store)
	text, err := os.ReadFile("testdata/stream-forms.txt")
	h.must(err)
	forms := slices.DeleteFunc(slices.Collect(strings.Lines(string(text))), func(l string) bool { return l[0] == '#' })
	for n := 1; n <= *transactions/6; n++ {
		lines := make([]string, 1+r.IntN(12))
		for i := range lines {
			lines[i] = streamCommand(r, forms)
		}
		if n%5 == 1 {
			lines = slices.Concat(busyStream, lines)
		}
		got, want, same := h.run(lines...), redis.run(lines...), true
		for i := 0; i < len(lines) && same; i++ {
			// If "-*" overflows, the text of Redis depends on an earlier error of the process.
			overflows := got[i] == "-"+errLowID+"\r\n" && strings.HasPrefix(want[i], "-ERR Elements are too large")
			if same = overflows || withoutTimes(lines[i], got[i]) == withoutTimes(lines[i], want[i]); !same {
				t.Errorf("%q: got %q, Redis says %q", lines[:i+1], got[i], want[i])
			}
		}
		if n%20 == 0 || !same {
			h.must(cleaner.pass(t.Context()))
			h.wantOnlyLiveKeys("x1", "x2", "v")
			h.want("flushall", "OK")
			h.resp3 = !h.resp3
			redis.run("flushall", map[bool]string{false: "hello 2", true: "hello 3"}[h.resp3])
		}
	}
}

// wantOnlyLiveKeys requires that there are as many keys as the streams at some keys count.
func (h *harness) wantOnlyLiveKeys(keys ...string) {
	h.t.Helper()
	defer func(resp3 bool) { h.resp3 = resp3 }(h.resp3)
	h.resp3 = false
	var owners, elements int64
	for _, key := range keys {
		if h.do("type " + key)[0] != "stream" {
			continue
		}
		owners++
		words := slices.Concat([]string{"length"}, h.do("xlen "+key), h.do("xinfo groups "+key))
		for pair := range slices.Chunk(words, 2) {
			n, _ := strconv.ParseInt(pair[1], 10, 64)
			elements += map[string]int64{"length": n, "name": 1, "consumers": n, "pending": 2 * n}[pair[0]]
		}
	}
	h.wantStored(owners, elements)
}

// addEntries adds the entries first-1 up to last-1.
func (h *harness) addEntries(key string, first, last int) {
	var lines []string
	for i := first; i <= last; i++ {
		lines = append(lines, fmt.Sprintf("xadd %s %d-1 n %[2]d", key, i))
	}
	for part := range slices.Chunk(lines, basicWrites/2) {
		h.run(part...)
	}
}

func TestLargeTrimsLeaveTheEntriesToTheCleanUp(t *testing.T) {
	h := start(t)
	h.addEntries("s", 1, 1300)
	h.want("xtrim s maxlen 1090", "210") // from the front
	h.want("xtrim s minid 421", "210")
	h.want("xadd s maxlen 431 1301-1 n 1301", "1301-1") // from the back
	h.wantStored(4, 1301)
	h.want("xrange s - + count 1", "871-1 n 871")
	h.want("xrevrange s 871 -", "871-1 n 871")
	h.want("xdel s 5-1", "0")
	h.want("copy s copied", "1")
	h.wantStored(5, 1301+431)
	h.must(newCleaner(h.Store).pass(t.Context()))
	h.wantOnlyLiveKeys("s", "copied")
	if got := len(h.do("xrange s - +")); got != 3*431 {
		t.Errorf("%d words", got)
	}
}

func TestTrimmedIDsCanReturnBeforeTheCleanUp(t *testing.T) {
	h := start(t)
	h.addEntries("s", 1, maxTrimmed+1)
	h.run("xtrim s maxlen 0", "xsetid s 0", "xadd s 1-1 new 1", "xadd s 3-1 new 3")
	h.want("xrange s - +", "1-1 new 1 3-1 new 3")
	h.must(newCleaner(h.Store).pass(t.Context()))
	h.want("xrange s - +", "1-1 new 1 3-1 new 3")
	h.wantStored(1, 2)
}

func TestRoughTrimsRemoveWholeSteps(t *testing.T) {
	h := start(t)
	h.addEntries("s", 1, 450)
	for _, step := range [][2]string{
		{"maxlen ~ 351", "0"}, {"maxlen 420", "30"}, {"maxlen ~ 0 limit 69", "0"}, {"maxlen ~ 0 limit 169", "70"},
		{"minid ~ 200", "0"}, {"minid ~ 399 limit 100", "100"}, {"minid ~ 399", "100"}, {"minid ~ 451", "150"},
	} {
		h.want("xtrim s "+step[0], step[1])
	}
	h.want("exists s", "1")
	for range 3 {
		h.run("xadd large maxlen ~ 1 * v " + strings.Repeat("v", stepBytes))
	}
	h.want("xlen large", "1")
}

func TestIDsDoNotGoBackWithTheClock(t *testing.T) {
	h := start(t)
	ms, _, _ := strings.Cut(h.do("xadd s * a b")[0], "-")
	if n, _ := strconv.ParseInt(ms, 10, 64); time.Since(time.UnixMilli(n)).Abs() > time.Hour {
		t.Errorf("the ID begins with %s", ms)
	}
	h.run("xadd s 9000000000000-18446744073709551614 a b", "xtrim s maxlen 0") // as if by a wrong clock
	h.want("xadd s * a b", "9000000000000-18446744073709551615")
	h.want("xadd s * a b", "9000000000001-0")
}

func TestAStreamIsAKeyLikeOthers(t *testing.T) {
	h := start(t)
	cleaner := newCleaner(h.Store)
	h.run("xgroup create s g 0 mkstream", "expireat s 4000000000", "set v 1")
	h.must(cleaner.pass(t.Context()))
	h.want("scan 0 type stream", "0 s")
	h.run("xadd s 1-1 a b", "xreadgroup group g c streams s >", "rename s t", "copy t u", "xack t g 1-1")
	h.must(cleaner.pass(t.Context()))
	h.want("xpending u g", "1 1-1 1-1 c 1")
	h.want("xrange t - +", "1-1 a b")
	h.want("expiretime u", "4000000000")
	h.expire("t")
	h.run("xgroup destroy u g", "xgroup create u g 0")
	h.want("xinfo consumers u g", "")
	h.must(cleaner.pass(t.Context()))
	h.wantStored(1, 2)
	if n := h.countStored(encoding.Owners); n != 0 {
		t.Error("the clean-up of an older server would delete the entries")
	}
}

func TestAStringOfTheSDKIsNoStream(t *testing.T) {
	h := start(t)
	h.must(h.db.Put(t.Context(), "k", []byte("\x00\xffAx"+strings.Repeat("\x00", 200))))
	h.want("type k", "string")
}

func TestConsumersDoNotDisturbWatch(t *testing.T) {
	h := start(t)
	h.run("xadd s 1-1 a b", "xgroup create s g 0")
	for _, line := range []string{"xreadgroup group g c streams s >", "xclaim s g d 0 1-1", "xack s g 1-1", "xtrim s maxlen 5", "xdel s 1-1"} {
		watcher := h.db.Begin()
		h.in(watcher, "exists s")
		h.run(line)
		if err := watcher.Commit(t.Context()); errors.Is(err, client.ErrConflict) != (line == "xdel s 1-1") {
			t.Errorf("after %q the watcher gets %v", line, err)
		}
	}
}

// A transaction reads a root and a group, and then their elements change. Its commands must neither
// crash nor commit.
func TestAnOutdatedStreamEndsInAConflict(t *testing.T) {
	h := start(t)
	for _, line := range []string{
		"xtrim s maxlen 1", "xadd s minid 2 3-1 a b", "xdel s 1-1", "xpending s g", "xinfo stream s full",
		"xautoclaim s g d 0 0", "xreadgroup group g c streams s 0", "xgroup delconsumer s g c",
	} {
		h.run("del s", "xadd s 1-1 a b", "xadd s 2-1 a b", "xgroup create s g 0", "xreadgroup group g c streams s >")
		tx := h.db.Begin()
		h.in(tx, "xack s g 9")
		h.run("xgroup delconsumer s g c", "xdel s 1-1 2-1")
		h.in(tx, line)
		if err := tx.Commit(t.Context()); !errors.Is(err, client.ErrConflict) {
			t.Errorf("%s: %v", line, err)
		}
	}
}

func TestEventsOfStreams(t *testing.T) {
	var names []string
	for _, e := range start(t).effects("xadd s 1-1 a b", "xadd s maxlen 1 2-1 a b", "xtrim s maxlen 1", "xgroup create s g 0",
		"xreadgroup group g c streams s >", "xack s g 2-1", "xgroup setid s g 0", "xgroup delconsumer s g c",
		"xgroup destroy s g", "xdel s 2-1", "xsetid s 3").Events {
		names = append(names, e.Name)
	}
	const want = "new xadd xadd xtrim xgroup-create xgroup-createconsumer xgroup-setid xgroup-delconsumer xgroup-destroy xdel xsetid"
	if got := strings.Join(names, " "); got != want {
		t.Errorf("got %s", got)
	}
}

// Redis 7.0 has a lag of 1 here for ever.
func TestNoLagAfterADeletedEntry(t *testing.T) {
	h := start(t)
	h.run("xadd x 1 a b", "xadd x 2 a b", "xadd x 3 a b", "xadd x 4 a b", "xgroup create x g 0",
		"xreadgroup group g c count 2 streams x >", "xdel x 3", "xreadgroup group g c streams x >")
	h.want("xinfo groups x", "* lag 0")
	h.run("xadd x 5 a b")
	h.want("xinfo groups x", "* lag 1")
}
