package netns

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/cilium/ebpf/link"
)

// tcpHeaders is the size of the IPv4 and TCP headers, by which the MSS is below the MTU.
const tcpHeaders = 40

// hubCommands returns the commands of ip that create all links, and the switch or the routes.
func (n Network) hubCommands(cfg *Config, hosts []host) string {
	var b strings.Builder
	fmt.Fprintln(&b, "link set lo up")
	if !n.routed() {
		// The bridge needs no spanning tree, so ports forward at once.
		fmt.Fprintln(&b, "link add br0 type bridge stp_state 0 forward_delay 0 mcast_snooping 0\nlink set br0 up")
	}
	for _, h := range hosts {
		fmt.Fprintf(&b, "link add %s mtu %d type veth peer name eth0 mtu %[2]d netns %s\n", h.member, h.mtu, cfg.space(h.member))
		if !n.routed() {
			fmt.Fprintf(&b, "link set %s master br0 up\n", h.member)
			continue
		}
		b.WriteString(h.routerCommands())
	}
	return b.String()
}

// routerCommands returns the commands of ip that configure the router's port of a member.
func (h host) routerCommands() string {
	commands := fmt.Sprintf("addr add %v/%d dev %s\nlink set %[3]s up\n", h.gateway, h.link.Bits(), h.member)
	if h.addr != h.link.Addr() {
		commands += fmt.Sprintf("route add %v via %v\n", h.addr, h.link.Addr())
	}
	return commands
}

// hostCommands returns the commands of ip that configure a member.
func (n Network) hostCommands(h host) string {
	var b strings.Builder
	fmt.Fprintf(&b, "link set lo up\naddr add %v dev eth0", h.link)
	if h.addr.Is6() {
		b.WriteString(" nodad")
	}
	fmt.Fprintln(&b, "\nlink set eth0 up")
	if n.cutsAtHosts() {
		fmt.Fprintln(&b, "link set eth0 gso_max_segs 1")
	}
	if h.addr != h.link.Addr() {
		fmt.Fprintf(&b, "addr add %v dev lo\n", h.addr)
	}
	if h.gateway.IsValid() {
		fmt.Fprintf(&b, "route add 10.77.0.0/16 via %v\n", h.gateway)
	}
	return b.String()
}

// shape gives a wired network its properties. They are in the kernel, so they need no process, and
// end with the namespaces.
func (n Network) shape(ctx context.Context, cfg *Config, hosts []host) error {
	hub := cfg.space(hubNamespace)
	switch {
	case n.routed():
		return inside(hub, func() error { return os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0) })
	case n.pathMTU() > 0:
		return switchRules(ctx, hub, fmt.Sprintf("meta length > %d drop\ntcp flags syn tcp option maxseg size set %d\n",
			n.pathMTU(), n.pathMTU()-tcpHeaders))
	case n == NoFragments:
		return switchRules(ctx, hub, "ip frag-off & 0x3fff != 0 drop\n")
	case n == Reordering:
		return reorder(ctx, hub, hosts)
	case n == OtherTC:
		var failed []error
		for _, h := range hosts {
			if h.member != Clients {
				failed = append(failed, inside(cfg.space(h.member), endChains))
			}
		}
		return errors.Join(failed...)
	}
	return nil
}

// switchRules applies rules of nftables to all that the switch forwards. Cuts have another table.
func switchRules(ctx context.Context, hub, rules string) error {
	return nft(ctx, hub, "table bridge TABLE_network { chain forward { type filter hook forward priority 1;\n"+rules+"}; }\n")
}

// reorder adds a slow queue to each port, because some kernels have no netem. The queue sends one
// packet in a millisecond. It gets a third of the datagrams, but on average at most two thirds of
// what it can send. So it stays short and loses nothing, whatever the load is.
func reorder(ctx context.Context, hub string, hosts []host) error {
	var queues, rules strings.Builder
	for _, h := range hosts {
		fmt.Fprintf(&queues, "qdisc add dev %s root handle 1: htb\n", h.member)
		fmt.Fprintf(&queues, "class add dev %s parent 1: classid 1:1 htb rate 400mbit overhead 50000 burst 1 cburst 1 quantum 1514\n", h.member)
		fmt.Fprintf(&rules, "oifname %q ip protocol udp limit rate 2000/second burst 32 packets numgen random mod 3 0 meta priority set 1:1\n", h.member)
	}
	if err := batch(ctx, "tc", hub, queues.String()); err != nil {
		return err
	}
	return switchRules(ctx, hub, rules.String())
}

// endChains attaches a program to eth0 in this thread's namespace, on ingress and egress. It has no
// link, so it stays as long as the device.
func endChains() error {
	device, err := net.InterfaceByName("eth0")
	if err != nil {
		return err
	}
	p, err := ebpf.NewProgram(&ebpf.ProgramSpec{Name: "other_tc", Type: ebpf.SchedCLS, License: "Dual BSD/GPL",
		Instructions: asm.Instructions{asm.Mov.Imm(asm.R0, 0), asm.Return()}}) // TCX_PASS
	if err != nil {
		return err
	}
	for _, where := range []ebpf.AttachType{ebpf.AttachTCXIngress, ebpf.AttachTCXEgress} {
		err = errors.Join(err, link.RawAttachProgram(link.RawAttachProgramOptions{Target: device.Index, Program: p, Attach: where}))
	}
	return errors.Join(err, p.Close())
}
