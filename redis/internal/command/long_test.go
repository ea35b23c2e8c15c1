package command

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/redis/internal/encoding"
)

func (h *harness) countStubs(root *encoding.Root) (n int64) {
	pairs, err := h.db.Scan(h.t.Context(), client.ScanOptions{Prefix: root.Elements() + encoding.ByName})
	h.must(err)
	for _, pair := range pairs {
		if root.IsStub(encoding.ParseName(pair.Key[len(root.Elements()):])) {
			n++
		}
	}
	return n
}

// lengthen makes most numbers into long names. Ten of them have the same head.
func lengthen(word string) string {
	n, err := strconv.Atoi(word)
	if err != nil || n%7 == 0 {
		return word
	}
	return fmt.Sprint(n/10, strings.Repeat("\xff", []int{1022, 1500, 4100, 4100, 4100}[n%5]), n)
}

func TestLongMembersKeepTheirOrder(t *testing.T) {
	h, r := start(t), sortedCommands{rand.New(rand.NewPCG(5, uint64(*transactions))), lengthen}
	h.shape = tinyShape
	redis, hid := startRedis(h), false
	for n := 1; n <= *transactions/7; n++ {
		if r.compare(redis, n); n%20 != 0 {
			continue
		}
		for _, key := range h.do("keys *") {
			hid = hid || h.rootOf(key).Index.Hides
		}
		h.tidyUp()
		for _, key := range h.do("keys *") {
			h.wantTidy(key)
		}
	}
	if !hid {
		t.Error("no range was hidden")
	}
}

// The names rise with the scores, and differ only behind the part that their stubs keep.
func TestLexicalRangesOfLongMembers(t *testing.T) {
	h, long := start(t), as(5000)
	h.want("zadd z"+numbered("# "+long+"#", 5), "5")
	h.want("zrangebylex z ["+long+"1 ("+long+"3", long+"1 "+long+"2")
	h.want("zrevrangebylex z ["+long+"3 ("+long+"1", long+"3 "+long+"2")
	h.want("zlexcount z ("+long+"4 +", "0")
	h.want("zremrangebylex z - ["+long+"3", "4")
	h.want("zrangebylex z - +", long+"4")
}

func TestNamesAsLongAsValues(t *testing.T) {
	h, name := start(t), as(encoding.MaxValueBytes)
	h.want("zadd z 1 "+name, "1")
	if got := h.do("zpopmin z"); got[0] != name {
		t.Errorf("got %d bytes", len(got[0]))
	}
	h.want("sadd s a"+name, "ERR string exceeds*")
	h.wantStored(0, 0)
}

func TestAStubIsAnotherName(t *testing.T) {
	h, root := start(t), encoding.Root{Type: encoding.Set}
	stub, _ := root.Abridge(as(5001))
	h.want("sadd s "+as(5001)+" "+stub, "2")
	h.want("srem s "+as(5001), "1")
	if got := h.do("smembers s"); len(got) != 1 || got[0] != stub {
		t.Errorf("got %q", got)
	}
}

func TestACopyAbridgesForItsOwnKey(t *testing.T) {
	h, name, key := start(t), as(3000), as(4000)
	h.want("hset h "+name+" v", "1")
	h.want("copy h "+key, "1")
	h.want("hget "+key+" "+name, "v")
	h.want("copy "+key+" back", "1")
	h.want("hget back "+name, "v")
}
