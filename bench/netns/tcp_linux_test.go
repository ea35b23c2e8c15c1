package netns

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/shard/offload"
)

// roundTrip writes a value and reads it, and returns how long that took.
func (c *cluster) roundTrip(db *client.Client, key string, size int) time.Duration {
	c.tb.Helper()
	began, value := time.Now(), bytes.Repeat([]byte(key), size/len(key))
	c.must(db.Put(c.within(), key, value))
	if got, err := db.Get(c.within(), key); err != nil || !bytes.Equal(got, value) {
		c.tb.Fatalf("%s: %d bytes, %v", key, len(got), err)
	}
	return time.Since(began)
}

// A firewall between the nodes lets UDP pass and not TCP. That once stopped a shard with the first
// large value. Now the entries reach the followers, even if the firewall appears while connections
// are open. The nodes report the problem, and its end.
func TestLargeValuesWithoutTCPBetweenNodes(t *testing.T) {
	c := start(t, Config{Offload: offload.On})
	db := c.open()
	c.roundTrip(db, "open", 1<<20)
	for _, n := range c.Nodes() {
		c.must(c.BlockTCP(c.within(), n.Name))
	}
	c.roundTrip(db, "blocked", 1<<20)
	c.eventually("large values are fast", func() bool {
		return c.roundTrip(db, "blocked", 1<<20) < time.Second
	})
	leader, follower := c.roles()
	c.must(c.Kill(c.within(), follower))
	c.must(c.Start(follower))
	c.must(c.AwaitNode(c.within(), follower)) // it has copied all of it
	c.eventually("the leader says that TCP is blocked", func() bool { return len(c.replica(leader).TCPBlocked) == 2 })
	c.must(c.Heal(c.within()))
	c.eventually("the leader says that TCP is open again", func() bool { return len(c.replica(leader).TCPBlocked) == 0 })
	for _, words := range []string{"takes no TCP connections at", "takes TCP connections again"} {
		c.eventually("the leader's log says so", func() bool {
			log, err := os.ReadFile(c.LogFile(leader))
			return err == nil && bytes.Contains(log, []byte(words))
		})
	}
	c.roundTrip(db, "open again", 1<<20)
}

// behindNAT makes a namespace for clients behind a router that translates addresses:
//
//	client ─ 10.99.0.2 ── 10.99.0.1 ─ router ─ 10.77.0.100 ── nodes
//
// The router is the namespace of the lab's clients.
func (c *cluster) behindNAT() (router, inner string) {
	router, inner = c.state.Config.space(Clients), c.state.Config.space("inner")
	c.must(ip(c.within(), "", "netns add "+inner+"\n"))
	c.must(ip(c.within(), router, "link add inner type veth peer name eth0 netns "+inner+"\naddr add 10.99.0.1/24 dev inner\nlink set inner up\n"))
	c.must(ip(c.within(), inner, "link set lo up\naddr add 10.99.0.2/24 dev eth0\nlink set eth0 up\nroute add default via 10.99.0.1\n"))
	c.must(nft(c.within(), router, "table ip TABLE { chain out { type nat hook postrouting priority 100; oifname eth0 masquerade random; }; }\n"))
	c.must(os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0o600))
	return router, inner
}

func TestLargeValuesBehindNAT(t *testing.T) {
	c := start(t, Config{Offload: offload.Off})
	_, inner := c.behindNAT()
	c.putAndGetInside(inner)
}

// The router lets nothing pass but TCP connections to the base ports. Commands work without any
// setting, and with transport tcp they send nothing else.
func TestOnlyTCPBehindNAT(t *testing.T) {
	c := start(t, Config{Offload: offload.On, Shards: 4})
	router, inner := c.behindNAT()
	_, base, err := net.SplitHostPort(c.Servers()[0])
	c.must(err)
	c.must(nft(c.within(), router, "table ip TABLE { chain through { type filter hook forward priority 0; "+
		"ct state established accept; iifname inner tcp dport "+base+" accept; meta l4proto udp counter; drop; }; }\n"))
	expect := func(want string, args ...string) {
		t.Helper()
		if out, err := c.inside(inner, args...).CombinedOutput(); !bytes.Contains(out, []byte(want)) {
			t.Fatalf("%v: want %q, got %s (%v)", args, want, out, err)
		}
	}
	dropped := func() bool {
		rules, err := exec.Command("ip", "netns", "exec", router, "nft", "list", "ruleset").Output()
		c.must(err)
		return !bytes.Contains(rules, []byte("meta l4proto udp counter packets 0 "))
	}
	file := filepath.Join(t.TempDir(), "client.yaml")
	c.must(os.WriteFile(file, []byte("transport: tcp\n"), 0o600))
	expect("4711", "add", "sum", "4711", "--transport", "tcp")
	expect("4711", "scan", "--config", file)
	if dropped() {
		t.Error("transport tcp sends datagrams")
	}
	expect("cannot connect", "get", "sum", "--transport", "udp", "--timeout", "500ms")
	if !dropped() {
		t.Error("the router drops no datagrams")
	}
	c.putAndGetInside(inner)
	c.eventually("the status is good", func() bool { return c.inside(inner, "status").Run() == nil })
	leader, _ := c.roles()
	c.must(c.Kill(c.within(), leader))
	expect("4712", "add", "sum", "1")
}

// putAndGetInside writes and reads large values from a namespace.
func (c *cluster) putAndGetInside(inner string) {
	t := c.tb
	for _, size := range []int{30_000, 1 << 20} {
		value, key := bytes.Repeat([]byte("v"), size), fmt.Sprint("nat", size)
		put := c.inside(inner, "put", key, "-")
		put.Stdin = bytes.NewReader(value)
		if out, err := put.CombinedOutput(); err != nil {
			t.Fatalf("put %d bytes: %v: %s", size, err, out)
		}
		got, err := c.inside(inner, "get", key).Output()
		if err != nil || !bytes.Equal(bytes.TrimSpace(got), value) {
			t.Errorf("get: %d of %d bytes, %v", len(got), size, err)
		}
	}
}

// inside is a command of anode in a namespace.
func (c *cluster) inside(space string, args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	c.tb.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, "ip", append([]string{"netns", "exec", space, c.Program()}, args...)...)
	cmd.Env = c.Command(ctx, "true").Env
	return cmd
}
