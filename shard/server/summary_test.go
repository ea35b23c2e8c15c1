package server_test

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/status"
)

// monitor opens a monitor with the cluster's key. It only knows the given servers.
func (c *cluster) monitor(servers ...string) *client.Monitor {
	c.tb.Helper()
	cfg := client.Config{Servers: servers, Cluster: c.topology.Cluster}
	if !c.keys.Open() {
		cfg.Key = clientKey[:]
	}
	m, err := client.OpenMonitor(within(c.tb, patience), cfg)
	if err != nil {
		c.tb.Fatal(err)
	}
	c.tb.Cleanup(func() { m.Close() })
	return m
}

func (c *cluster) look(m *client.Monitor) []client.NodeStatus {
	c.tb.Helper()
	s, err := m.Status(within(c.tb, patience))
	if err != nil {
		c.tb.Fatal(err)
	}
	return s.Nodes
}

// Clients learn the state of all nodes through one of them: who leads, what is stored, who is
// missing. Without keys, each node demands a proof of its own.
func TestClientsSeeTheStatus(t *testing.T) {
	t.Parallel()
	for name, keys := range map[string]wire.Keys{"keys": bothKeys, "no keys": {}} {
		t.Run(name, func(t *testing.T) {
			c := startCluster(t, layOut(3, 2, 3), keys)
			db, m := c.open(), c.monitor(c.servers()[1])
			for _, prefix := range []string{"a", "b"} {
				if err := db.Put(within(t, patience), keyIn(c.topology, 1, prefix), []byte("value")); err != nil {
					t.Fatal(err)
				}
			}
			var leader string
			c.eventually("each node reports its replicas, and one leads shard 1", func() bool {
				leading := 0
				for _, n := range c.look(m) {
					if n.Node == nil || len(n.Replicas) != 2 || n.Replicas[0].Status != "normal" {
						return false
					}
					if r := n.Replicas[1]; r.Serving && r.Keys == 2 && len(r.Traffic.Writes) > 0 &&
						len(r.Missing) == 0 {
						leader = n.Name
						leading++
					}
				}
				return leading == 1
			})
			victim := "n0"
			if leader == victim {
				victim = "n2"
			}
			c.kill(victim)
			c.eventually("the leader misses a member, and the monitor does, too", func() bool {
				silent, missed := false, false
				for i, n := range c.look(m) {
					silent = silent || c.topology.Nodes[i].Name == victim &&
						errors.Is(n.Err, client.ErrSilent)
					missed = missed || n.Node != nil && n.Replicas[1].Serving &&
						len(n.Replicas[1].Missing) == 1 &&
						n.Replicas[1].Missing[0].Status == "silent" &&
						len(n.Problems) > 0 && n.Problems[0].Member == victim && n.Problems[0].For > 0
				}
				return silent && missed
			})
		})
	}
}

// A cluster that waits for its first start reports what it waits for.
func TestClientsSeeTheStatusBeforeTheFirstStart(t *testing.T) {
	c := newCluster(t, layOut(3, 1, 3), bothKeys)
	c.start("n1")
	m := c.monitor(c.servers()...)
	c.eventually("n1 names the nodes that are missing", func() bool {
		nodes := c.look(m)
		return errors.Is(nodes[0].Err, client.ErrSilent) && nodes[1].Node != nil &&
			len(nodes[1].Problems) > 0 && nodes[1].Problems[0].Cause == "founding"
	})
}

// A node that is asked too often says so. The monitor waits, and gets its answer.
func TestTheStatusIsLimited(t *testing.T) {
	c := startCluster(t, layOut(1, 1, 1), bothKeys)
	client := newSocket(t, bothKeys)
	base := netip.MustParseAddrPort(c.servers()[0])
	ask := wire.Frame{Header: wire.Header{Kind: wire.KindStatus, View: 5,
		Sender: wire.ClientSender}, Body: status.RequestBody.Append(nil, &status.Request{})}
	answered, refused, in := 0, 0, make([]transport.Datagram, 1)
	c.eventually("a node refuses", func() bool {
		for range 30 {
			client.send(base, ask, bothKeys.Client)
			n, err := client.conn.Recv(in, patience)
			if err != nil || n == 0 {
				t.Fatalf("%d answers, %v", n, err)
			}
			transport.Each(in[0].Data, client.keys, func(f wire.Frame) {
				client.proof = f.Chosen
				var r status.Reply
				switch {
				case f.Kind != wire.KindStatusReply || f.View != 5 ||
					status.ReplyBody.Decode(f.Body, &r) != nil:
				case r.Parts == 0:
					refused++
				default:
					answered++
				}
			})
		}
		return refused > 0
	})
	if answered == 0 {
		t.Error("no answer before the refusal")
	}
	m := c.monitor(c.servers()...)
	c.eventually("the monitor gets an answer", func() bool { return c.look(m)[0].Node != nil })
}

// A monitor ends with its context.
func TestTheMonitorEnds(t *testing.T) {
	c := startCluster(t, layOut(1, 1, 1), bothKeys)
	m := c.monitor(c.servers()...)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := m.Status(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("%v", err)
	}
	m.Close()
	if _, err := m.Status(t.Context()); err == nil {
		t.Error("a closed monitor answers")
	}
}

// A follower knows for how long another one is silent. The leader forgets it when it is restarted.
func TestFollowersKnowForHowLongANodeIsSilent(t *testing.T) {
	t.Parallel()
	c := startCluster(t, layOut(3, 1, 3), bothKeys)
	m := c.monitor(c.servers()...)
	leader := c.leader(0)
	names := slices.DeleteFunc([]string{"n0", "n1", "n2"}, func(n string) bool { return n == leader })
	victim, follower := names[0], names[1]
	silence := func(is func(wire.Duration) bool) func() bool {
		return func() bool {
			return slices.ContainsFunc(c.look(m), func(n client.NodeStatus) bool {
				return n.Node != nil && n.Name == follower &&
					slices.ContainsFunc(n.Silences, func(s status.Silence) bool {
						return s.Member == victim && is(s.For)
					})
			})
		}
	}
	c.kill(victim)
	c.eventually("a silence of 3 s", silence(func(d wire.Duration) bool { return d > 3*wire.Second }))
	c.start(victim)
	c.eventually("its end", silence(func(d wire.Duration) bool { return d < 3*wire.Second }))
}

func TestANodeForgetsClientsThatHaveGone(t *testing.T) {
	t.Parallel()
	s := startSecured(t, wire.EncryptionOff)
	n := s.nodes["n0"]
	n.SawClientsLongAgo()
	s.eventually("the status counts no clients", func() bool {
		got := n.Describe(t.Context())
		return got.Access.ClearClients == 0
	})
}
