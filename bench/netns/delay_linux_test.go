package netns

import (
	"net"
	"testing"
	"time"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"

	"github.com/anodekv/anode/shard/offload"
)

// A delay is added to each packet, in both directions, and little more. Programs in the kernel
// acknowledge entries as before.
func TestDelay(t *testing.T) {
	const by = 250 * time.Microsecond
	c := start(t, Config{Offload: offload.On})
	places := map[string]func() time.Duration{
		"a node":                c.echo(c.Nodes()[0].Name, c.Nodes()[0].IP),
		"the clients' loopback": c.echo(Clients, "127.0.0.1"),
	}
	d, err := c.Delay(by)
	c.must(err)
	// Like a node on the loopback, this program sees what arrives before all others.
	c.must(inside(c.state.Config.space(Clients), func() error {
		return d.attach(1, ebpf.AttachTCXIngress, asm.Instructions{asm.Mov.Imm(asm.R0, 0), asm.Return()})
	}))
	for place, roundTrip := range places {
		c.eventually("little is added to the delay to "+place, func() bool {
			took := roundTrip()
			if took < 2*(by-detour)-d.slack() {
				t.Fatalf("a round trip to %s took %v", place, took)
			}
			return took < 3*by
		})
	}
	db := c.open()
	_, follower := c.roles()
	_, before := c.entries(follower)
	c.eventually("the kernel acknowledges", func() bool {
		c.puts(db, 1)
		_, after := c.entries(follower)
		return after > before
	})
	c.must(d.Close())
	for place, roundTrip := range places {
		c.eventually("there is no delay to "+place, func() bool { return roundTrip() < by })
	}

	const far = 20 * time.Millisecond
	d, err = DelayPairs(c.Lab, far, map[[2]string]time.Duration{{c.Nodes()[0].Name, Clients}: by})
	c.must(err)
	c.eventually("one node is near the clients", func() bool { return places["a node"]() < far })
	if took := c.echo(c.Nodes()[1].Name, c.Nodes()[1].IP)(); took < 2*(far-detour)-d.slack() {
		t.Errorf("a round trip to a far node took %v", took)
	}
	c.must(d.Close())
}

// echo returns a function that measures a round trip from the clients to a member.
func (c *cluster) echo(member, ip string) func() time.Duration {
	c.tb.Helper()
	to := &net.UDPAddr{IP: net.ParseIP(ip), Port: testPort}
	var there *net.UDPConn
	var err error
	c.must(inside(c.state.Config.space(member), func() error { there, err = net.ListenUDP("udp4", to); return err }))
	here, err := net.DialUDP("udp4", nil, to)
	c.must(err)
	c.tb.Cleanup(func() { there.Close(); here.Close() })
	go func() {
		b := make([]byte, 1)
		for {
			_, from, err := there.ReadFromUDP(b)
			if err != nil {
				return
			}
			_, _ = there.WriteToUDP(b, from)
		}
	}()
	return func() time.Duration {
		c.tb.Helper()
		c.must(here.SetDeadline(time.Now().Add(patience)))
		began := time.Now()
		_, err := here.Write(make([]byte, 1))
		c.must(err)
		_, err = here.Read(make([]byte, 1))
		c.must(err)
		return time.Since(began)
	}
}
