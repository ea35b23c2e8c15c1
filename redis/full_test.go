package redis

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"

	"github.com/anodekv/anode/client"
	node "github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn/topology"
)

// startSmall starts a server with one shard that has little memory.
func startSmall(t *testing.T) *testServer {
	if runtime.GOOS != "linux" {
		t.Skip("needs a loopback address of its own")
	}
	host := fmt.Sprintf("127.%d.%d.%d", 1+rand.IntN(254), rand.IntN(256), 1+rand.IntN(254))
	layout := topology.Topology{Cluster: 1, Map: topology.NewMap(1), Nodes: []topology.Node{{Name: "a", Host: host, Port: 12000}}}
	layout.Groups = topology.Place(layout.Nodes, 1, 1)
	n, err := node.Start(t.Context(), node.Config{Topology: layout, Name: "a", DataDir: t.TempDir(), MemoryLimit: 32 << 20})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.Stop)
	return startWith(t, nil, client.Config{Servers: []string{host + ":12000"}}, Config{})
}

// fill pushes until even a small element is refused.
func (c *testClient) fill() {
	for size := 1 << 18; size > 0; {
		if reply := c.ask("RPUSH filler " + strings.Repeat("x", size)); strings.HasPrefix(reply, "OOM ") {
			size /= 8
		} else if strings.Contains(reply, " ") || reply == "timeout" || reply == "closed" {
			c.t.Fatal(reply)
		}
	}
}

func TestAFullShardCanBeDrained(t *testing.T) {
	c, much := startSmall(t).dial(), strings.Repeat("x", 1<<20)
	c.do("RPUSH q"+strings.Repeat(" job", 1500), "1500", "HSET h a 1 b 2", "2", "SADD s a b", "2", "ZADD z 1 a 2 b", "2",
		"XADD x 1 a b", "1-0", "XADD x 2 a b", "2-0", "XGROUP CREATE x g 0", "OK", "SET n 9", "OK")
	reserve := lua("return redis.call('zadd', KEYS[2], 1, redis.call('lpop', KEYS[1]):rep(30000))")
	for _, step := range [][]string{
		{"LPOP q", "job"}, {"BRPOP q 1", "[q job]"}, {"LPOP q 2", "[job job]"}, {"BRPOPLPUSH q active 1", "job"},
		{"HDEL h a", "1"}, {"SREM s a", "1"}, {"ZREMRANGEBYSCORE z 0 1", "1"}, {"EXPIRE h 1000", "1"}, {"INCR n", "10"},
		{"XREADGROUP GROUP g c COUNT 1 STREAMS x >", "[[x [[1-0 [a b]]]]]"}, {"XACK x g 1", "1"}, {"XTRIM x MAXLEN 1", "1"},
		{"EVAL " + reserve + " 2 q reserved", "1"}, {"LTRIM q 0 9", "OK"},
		{"EVAL " + lua("redis.call('set', 'k', ARGV[1]) redis.call('lpop', 'q')") + " 0 " + much, "OOM ..."},
		{"MULTI", "OK", "LPOP q", "QUEUED", "SET k " + much, "QUEUED", "EXEC", "OOM ...", "LLEN q", "10"},
	} {
		c.fill()
		c.do(step...)
	}
	c.send("SETRANGE k 1000000 x", "LPOP q")
	c.expect("OOM ...", "job")
}
