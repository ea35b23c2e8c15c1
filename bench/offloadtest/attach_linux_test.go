package offloadtest

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/cilium/ebpf/link"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/offload"
)

// site is a lab whose hosts a test changes while the nodes run.
type site struct {
	*netns.Lab
	t  *testing.T
	db *client.Client
}

// onSite runs a test on three nodes. Their election timeout is so long that no change of the
// network and no busy machine replaces the leader.
func onSite(t *testing.T, network netns.Network, test func(s *site, leader int, followers []int)) {
	cfg := netns.Config{Network: network, Settings: map[string]string{"election-timeout": "20s", "lease": "0s", "commit": "log"}}
	holds(t, cfg, func(ctx context.Context, l *netns.Lab) error {
		db, err := dial(ctx, l)
		if err != nil {
			return err
		}
		defer db.Close()
		leader, followers, err := l.Roles(ctx, 0)
		if err != nil {
			return err
		}
		defer func() {
			for i := range l.Nodes() {
				if b, _ := os.ReadFile(l.LogFile(i)); t.Failed() {
					t.Logf("node %d:\n%s", i, b)
				}
			}
		}()
		s := &site{Lab: l, t: t, db: db}
		s.works(leader, followers...)
		test(s, leader, followers)
		return nil
	})
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) addr(node int) netip.Addr { return netip.MustParseAddrPort(s.Servers()[node]).Addr() }

// space returns the name of a node's namespace, and hub that of the switch.
func (s *site) space(node int) string { return s.named(s.Nodes()[node].Name) }
func (s *site) hub() string           { return s.named("hub") }

func (s *site) named(member string) string {
	return fmt.Sprintf("anode-lab-k%dx%d-%s", os.Getpid(), labs.Load(), member)
}

// ip runs commands of ip in a namespace.
func (s *site) ip(space, format string, args ...any) {
	s.t.Helper()
	cmd := exec.Command("ip", "-n", space, "-batch", "-")
	cmd.Stdin = strings.NewReader(fmt.Sprintf(format, args...))
	if out, err := cmd.CombinedOutput(); err != nil {
		s.t.Fatalf("%v: %s", err, out)
	}
}

// inside runs a function in a namespace.
func inside(space string, do func() error) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	own, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return err
	}
	defer own.Close()
	other, err := os.Open("/run/netns/" + space)
	if err != nil {
		return err
	}
	defer other.Close()
	if err := unix.Setns(int(other.Fd()), unix.CLONE_NEWNET); err != nil {
		return err
	}
	return errors.Join(do(), unix.Setns(int(own.Fd()), unix.CLONE_NEWNET))
}

// await waits for a status of a node.
func (s *site) await(node int, what string, ok func(*admin.NodeStatus) bool) {
	s.t.Helper()
	var last *admin.NodeStatus
	for until := time.Now().Add(patience); time.Now().Before(until); time.Sleep(10 * time.Millisecond) {
		if now, err := s.Status(s.t.Context(), node); err == nil {
			if last = now; ok(now) {
				return
			}
		}
	}
	s.t.Fatalf("node %d: not within %v: %s: %+v", node, patience, what, last)
}

func problemOf(n *admin.NodeStatus) string {
	if i := slices.IndexFunc(n.Problems, func(p admin.Problem) bool { return p.Cause == admin.CauseOffload }); i >= 0 {
		return n.Problems[i].Text
	}
	return ""
}

// reports waits until a node has a fault in status, health and log.
func (s *site) reports(node int, why string) {
	s.t.Helper()
	s.await(node, why, func(n *admin.NodeStatus) bool {
		return strings.Contains(n.Offload.Fault, why) && strings.Contains(problemOf(n), why)
	})
	s.logs(node, why)
}

// logs waits until a node has logged a fault, which may be over.
func (s *site) logs(node int, why string) {
	s.t.Helper()
	for until := time.Now().Add(patience); ; time.Sleep(10 * time.Millisecond) {
		if b, _ := os.ReadFile(s.LogFile(node)); strings.Contains(string(b), why) {
			return
		}
		if time.Now().After(until) {
			s.t.Fatalf("node %d does not log %q", node, why)
		}
	}
}

// load writes some entries, and returns by how much that has raised the counts of some nodes.
func (s *site) load(nodes ...int) (rise []offload.ReplicaState) {
	s.t.Helper()
	read := func(node int) offload.ReplicaState {
		r := s.Replica(s.t.Context(), node, 0)
		for until := time.Now().Add(patience); r == nil && time.Now().Before(until); {
			r = s.Replica(s.t.Context(), node, 0)
		}
		if r == nil {
			s.t.Fatalf("node %d does not answer", node)
		}
		return r.Offload
	}
	for _, node := range nodes {
		rise = append(rise, read(node))
	}
	for i := range loadEntries {
		s.must(s.db.Put(within(s.t, patience), fmt.Sprint("k", i), []byte("value")))
	}
	for i, node := range nodes {
		before, now := rise[i], read(node)
		now.Broadcasts, now.Unicasts = now.Broadcasts-before.Broadcasts, now.Unicasts-before.Unicasts
		for reason, n := range before.Reasons {
			now.Reasons[reason] -= n
		}
		rise[i] = now
	}
	return rise
}

const loadEntries = 40

// works waits until the kernels copy, acknowledge and count nearly all entries, and no node reports
// a fault.
func (s *site) works(leader int, followers ...int) {
	s.t.Helper()
	const most = loadEntries * 9 / 10
	var rise []offload.ReplicaState
	s.await(leader, "all offloads work", func(*admin.NodeStatus) bool {
		rise = s.load(append([]int{leader}, followers...)...)
		l := rise[0].Reasons
		return rise[0].Broadcasts >= most && l["broadcast"] >= most && l["chosen"]+l["quiet"] >= most &&
			!slices.ContainsFunc(rise[1:], func(f offload.ReplicaState) bool { return f.Reasons["acked"] < most })
	})
	for _, node := range append([]int{leader}, followers...) {
		s.await(node, "no fault", func(n *admin.NodeStatus) bool { return n.Offload.Fault == "" && problemOf(n) == "" })
	}
}

// endChain attaches a program before all others that passes every packet, and ends the chain.
func (s *site) endChain(node int, direction ebpf.AttachType) {
	s.must(inside(s.space(node), func() error {
		device, err := netlink.LinkByName("eth0")
		if err != nil {
			return err
		}
		p, err := ebpf.NewProgram(&ebpf.ProgramSpec{Type: ebpf.SchedCLS, Instructions: asm.Instructions{asm.Mov.Imm(asm.R0, 0), asm.Return()}})
		if err != nil {
			return err
		}
		defer p.Close()
		return link.RawAttachProgram(link.RawAttachProgramOptions{Target: device.Attrs().Index, Program: p, Attach: direction, Anchor: link.Head()})
	}))
}

// refresh makes all nodes forget the hardware addresses of the others.
func (s *site) refresh() {
	for i := range s.Nodes() {
		s.ip(s.space(i), "neigh flush all")
	}
	if out, err := exec.Command("ip", "neigh", "flush", "all").CombinedOutput(); err != nil {
		s.t.Fatalf("%v: %s", err, out)
	}
}

func TestSlowOffloadsFollowTheHost(t *testing.T) {
	onSite(t, netns.Plain, func(s *site, leader int, followers []int) {
		a, b := followers[0], followers[1]

		t.Log("other tc programs come, and end the chains")
		s.endChain(leader, ebpf.AttachTCXEgress)
		s.endChain(a, ebpf.AttachTCXIngress)
		s.logs(leader, "broadcasts do not reach the programs")
		s.logs(a, "packets of members do not reach the programs")
		s.works(leader, a, b)
		s.endChain(leader, ebpf.AttachTCXIngress)
		s.logs(leader, "packets of members do not reach the programs")
		s.works(leader, a, b)

		t.Log("a hardware address changes, and an interface is created again")
		const changed = "02:00:00:00:00:99"
		s.ip(s.space(a), "link set eth0 address %s", changed)
		s.ip(s.space(b), "link del eth0")
		s.logs(b, "the node works without offloads")
		s.ip(s.hub(), "link add %[1]s type veth peer name eth0 netns %s\nlink set %[1]s master br0 up", s.Nodes()[b].Name, s.space(b))
		s.ip(s.space(b), "addr add %v/24 dev eth0\nlink set eth0 up", s.addr(b))
		s.refresh()
		s.logs(a, "the hardware address of eth0 has changed")
		s.works(leader, a, b)

		t.Log("two hosts send by a second card in the same network; the follower receives at its first")
		for _, node := range []int{leader, a} {
			s.ip(s.hub(), "link add second%d type veth peer name eth1 netns %s\nlink set second%[1]d master br0 up", node, s.space(node))
			s.ip(s.space(node), "link set eth1 up")
		}
		s.ip(s.space(leader), "neigh replace %v lladdr %s dev eth1", s.addr(a), changed)
		s.ip(s.space(leader), "route add %v dev eth1\nroute add %v dev eth1", s.addr(a), s.addr(b))
		s.ip(s.space(a), "route add %v dev eth1\nroute add %v dev eth1", s.addr(leader), s.addr(b))
		s.logs(leader, "has moved to eth1")
		s.logs(a, "has moved to eth1")
		s.works(leader, a, b)
	})
}

// A node keeps its offloads while a member is dead or cut off, and falls back if only what the
// programs send is lost.
func TestSlowOffloadsAreTested(t *testing.T) {
	onSite(t, netns.AddressOnLo, func(s *site, leader int, followers []int) {
		a, b := followers[0], followers[1]
		name := func(node int) []string { return []string{s.Nodes()[node].Name} }

		s.must(s.CutOff(t.Context(), name(a)[0]))
		time.Sleep(1500 * time.Millisecond) // longer than any test needs to fail
		s.works(leader, b)
		s.must(s.Heal(t.Context()))
		s.works(leader, a, b)
		for _, node := range []int{leader, a, b} {
			s.await(node, "never a fault", func(n *admin.NodeStatus) bool { return n.Offload.LastFault == "" })
		}

		faults, err := s.Faults(1)
		s.must(err)
		defer faults.Close()
		s.must(faults.Set(name(a), []netns.Way{netns.To}, []wire.Kind{wire.KindAccept}, netns.Fault{Drop: 1}))
		s.reports(leader, "the copies of broadcasts do not arrive at "+s.addr(a).String())
		if rise := s.load(leader)[0]; rise.Broadcasts > 0 {
			t.Errorf("%d entries were broadcast", rise.Broadcasts)
		}
		s.must(faults.Clear())
		s.works(leader, a, b)
	})
}

func TestSlowOffloadsRespectIPsec(t *testing.T) {
	onSite(t, netns.IPv6, func(s *site, leader int, followers []int) {
		a, b := followers[0], followers[1]
		const policy = "xfrm policy add src %v dst %v %s dir out tmpl proto esp mode transport"

		t.Log("a policy for TCP changes nothing, and one for other hosts ends the replies")
		s.ip(s.space(leader), policy, s.addr(leader), "2001:db8::/32", "proto tcp")
		s.ip(s.space(b), policy, s.addr(b), "2001:db8::/32", "")
		s.await(b, "no replies", func(n *admin.NodeStatus) bool {
			return strings.Contains(n.Offload.NoAck, "2001:db8::/32") && !n.Replicas[0].Offload.Armed
		})
		s.works(leader, a)
		s.ip(s.space(b), "xfrm policy flush")
		s.works(leader, a, b)

		t.Log("a policy covers one follower; without keys for it, nothing may get there")
		s.ip(s.space(leader), policy, s.addr(leader), s.addr(b), "")
		s.reports(leader, "covers the member "+s.addr(b).String())
		s.load()
		if rise := s.load(b)[0].Reasons; rise["acked"]+rise["gap"] > 0 {
			t.Errorf("entries have bypassed the policy: %v", rise)
		}
		s.ip(s.space(leader), "xfrm policy flush")
		s.works(leader, a, b)
	})
}
