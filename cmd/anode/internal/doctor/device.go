package doctor

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"slices"
	"strings"

	"github.com/anodekv/anode/bpf"
	"github.com/anodekv/anode/internal/hostnet"
	"github.com/anodekv/anode/internal/printable"
)

// frameBytes is the size of the headers in a packet: IP, UDP and the frame. The MTU does not
// include the Ethernet header.
const frameBytes = 20 + 8 + 64

// pageMTU is about the largest MTU for native XDP in most drivers. A packet and some extra space
// must fit one page.
const pageMTU = 3498

// device checks the interface.
func (m *Machine) device(d Device, t Target) []Finding {
	return slices.Concat([]Finding{m.state(d, t), m.mtu(d, t), m.queues(d, t)}, m.offloads(d), t.Node.findings(d),
		[]Finding{m.neighbours(d, t)}, m.ipsec(t), []Finding{m.attachMode(d, t)})
}

// findings checks the configuration file.
func (n *Node) findings(d Device) []Finding {
	if n == nil {
		return nil
	}
	return []Finding{n.keys(d), n.batches(d)}
}

// keys checks whether there are keys. The programs run before the kernel verifies the UDP checksum.
// Only the MAC protects them from damaged packets.
func (n *Node) keys(d Device) Finding {
	switch {
	case !n.Open:
		return ok("keys", "configured")
	case d.Loopback:
		return ok("keys", "none; not needed on loopback")
	}
	return ok("keys", "none").fail("offloads need a key file, because damaged packets cannot be detected without keys",
		"create keys with (umask 077; anode config keys > keys), and set key-file on all nodes")
}

// How a node derives the size of its batches from the MTU, see package server.
const (
	headroomBytes = 100
	headerBytes   = 64
	packedBytes   = 16 << 10
)

// batches checks the size of log entries. The programs pass large ones on to the node.
func (n *Node) batches(d Device) Finding {
	datagram := cmp.Or(n.DatagramBytes, min(d.MTU-headroomBytes, packedBytes))
	batch := cmp.Or(n.BatchBytes, datagram-headerBytes)
	f := ok("batches", "up to %d bytes", batch)
	if batch > bpf.MaxEntry {
		return f.warn(fmt.Sprintf("batches above %d bytes are not offloaded, and occur under load", bpf.MaxEntry),
			fmt.Sprintf("set batch-bytes: %d in the file, or ANODE_BATCH_BYTES", bpf.MaxEntry))
	}
	return f
}

func (m *Machine) state(d Device, t Target) Finding {
	f := ok("interface", "%s, driver %s, %v", d.Name, cmp.Or(d.Driver, "unknown"), d.Networks)
	switch {
	case !d.Up:
		return f.fail("the interface is down", "ip link set "+printable.Shell(d.Name)+" up")
	case !d.Ethernet:
		return f.fail("offloads need an Ethernet interface, and this is a tunnel", "use an address of an Ethernet interface for the node")
	case len(d.Networks) == 0 && len(t.Members) == 0: // a node may have its address on another one
		return f.fail("offloads need an IPv4 or IPv6 address", "ip address add ADDRESS/LENGTH dev "+printable.Shell(d.Name))
	}
	return f
}

// mtu checks the MTU. Log entries that do not fit one packet can miss the offloads.
func (m *Machine) mtu(d Device, t Target) Finding {
	f := ok("mtu", "%d", d.MTU)
	headers, most := frameBytes, bpf.MaxBody
	if len(d.Networks) > 0 && !slices.ContainsFunc(d.Networks, func(p netip.Prefix) bool { return p.Addr().Is4() }) {
		headers, most = frameBytes+20, 1500-frameBytes-20 // the header of IPv6 is longer
	}
	switch room := d.MTU - headers; {
	case room < most:
		return f.warn(fmt.Sprintf("log entries up to %d bytes could be offloaded, and here only %d fit one packet", most, max(room, 0)),
			fmt.Sprintf("ip link set %s mtu 1500, on all nodes and on the network between them", printable.Shell(d.Name)))
	case d.MTU > pageMTU && t.Node != nil && t.Node.NativeXDP && d.hasNativeXDP():
		return f.warn(fmt.Sprintf("in most drivers, native XDP needs an MTU up to about %d", pageMTU),
			fmt.Sprintf("ip link set %s mtu 1500; tcx works with any MTU", printable.Shell(d.Name)))
	}
	return f
}

// queues checks the receive queues. One CPU at a time handles the packets of a queue.
func (m *Machine) queues(d Device, t Target) Finding {
	const check = "receive queues"
	if d.Loopback {
		return ok(check, "none, as always on loopback")
	}
	all, _ := fs.ReadDir(m.Root, "sys/class/net/"+d.Name+"/queues")
	n := len(slices.DeleteFunc(all, func(e fs.DirEntry) bool { return !strings.HasPrefix(e.Name(), "rx-") }))
	if n == 0 {
		return ok(check, "unknown")
	}
	cpus := m.cpus()
	f := ok(check, "%d, and %d CPUs", n, cpus)
	if n == 1 && cpus > 1 && d.Driver != "veth" {
		return f.warn("with one queue, one CPU handles all packets",
			fmt.Sprintf("ethtool -L %[1]s combined %[2]d; if the card has only one queue: echo %[3]x > /sys/class/net/%[1]s/queues/rx-0/rps_cpus (for tcx only)",
				printable.Shell(d.Name), cpus, uint64(1)<<min(cpus, 32)-1))
	}
	flow := "udp4"
	if t.self().Is6() {
		flow = "udp6"
	}
	if n > 1 && slices.Contains(d.HashedByAddress, flow) {
		return f.warn("the NIC chooses the queue of a datagram by its addresses alone, so one CPU handles all shards between two nodes",
			fmt.Sprintf("ethtool -N %s rx-flow-hash %s sdfn", printable.Shell(d.Name), flow))
	}
	return f
}

// cpus counts the CPUs that are online.
func (m *Machine) cpus() int {
	n := strings.Count("\n"+m.read("proc/cpuinfo"), "\nprocessor")
	return max(n, 1)
}

// offloads checks what the network card does. Packets that it merges (LRO) are not offloaded.
// Checksums that it does not compute cost processor time.
func (m *Machine) offloads(d Device) (all []Finding) {
	rx, tx := onOff(d.Offloads, "rx"), onOff(d.Offloads, "tx")
	f := ok("checksum offload", "rx %s, tx %s", rx, tx)
	if rx == "off" || tx == "off" {
		f = f.warn("the card does not compute checksums", fmt.Sprintf("ethtool -K %s rx on tx on", printable.Shell(d.Name)))
	}
	all = append(all, f)
	f = ok("lro", "%s", onOff(d.Offloads, "lro"))
	if d.Offloads["lro"] {
		f = f.warn("native XDP does not work with LRO, and merged packets are not offloaded", fmt.Sprintf("ethtool -K %s lro off", printable.Shell(d.Name)))
	}
	// GRO merges datagrams only if a setting of its own is on.
	return append(all, f, ok("gro", "%s", onOff(d.Offloads, "gro")))
}

func onOff(offloads map[string]bool, name string) string {
	on, known := offloads[name]
	switch {
	case !known:
		return "unknown"
	case on:
		return "on"
	}
	return "off"
}

// attachMode checks how the programs can be attached to the interface. Like a node without
// native-xdp, it does nothing that can reset the link.
func (m *Machine) attachMode(d Device, t Target) Finding {
	if !t.Prove {
		return m.expect(d, t)
	}
	modes := []bpf.AttachMode{bpf.TCX, bpf.Clsact}
	if hostnet.XDPKeepsLink(d.Driver) {
		modes = slices.Insert(modes, 0, bpf.NativeXDP)
	}
	var failed []string
	for _, r := range modes {
		err := m.Prove(d.Name, r, t.Members)
		if err == nil {
			return d.adviseNative(t, strings.Join(append([]string{r.String() + ", tested with a packet"}, failed...), "; "))
		}
		failed = append(failed, err.Error())
		if errors.Is(err, bpf.ErrPermission) || r == bpf.TCX && !errors.Is(err, bpf.ErrUnsupported) {
			break // the other modes would fail as well
		}
	}
	return Finding{Check: "attach mode", Found: "none"}.fail(strings.Join(failed, "; "), "fix the problems above; the test needs packets from another machine, so ping one")
}

// nativeDrivers support native XDP in Linux 6.12. The list is only for this report: with
// native-xdp, nodes try it with any driver.
var nativeDrivers = strings.Fields(`atlantic be2net bnxt_en bonding cpsw dpaa2-eth ena enetc fsl_dpa fsl_enetc gve hv_netvsc
	i40e ice igb igbvf igc ixgbe ixgbevf mana mlx4_en mlx5_core mtk_soc_eth mvneta mvpp2 nfp nicvf octeontx2-nicpf qede
	rvu_nicpf sfc st_gmac stmmac thunder-nic tsnep tun veth virtio_net vmxnet3 xen_netfront`)

// hasNativeXDP reports whether native XDP is likely to work. A veth loses its replies.
func (d *Device) hasNativeXDP() bool {
	return slices.Contains(nativeDrivers, d.Driver) && d.Driver != "veth"
}

// expect derives the attach mode from the driver.
func (m *Machine) expect(d Device, t Target) Finding {
	mode := bpf.Clsact
	switch {
	case hostnet.XDPKeepsLink(d.Driver):
		mode = bpf.NativeXDP
	case m.atLeast(6, 6):
		mode = bpf.TCX
	}
	return d.adviseNative(t, fmt.Sprintf("probably %v; --prove tests it", mode))
}

// adviseNative adds to the attach mode whether the setting native-xdp would pay.
func (d *Device) adviseNative(t Target, found string) Finding {
	f, asked := ok("attach mode", "%s", found), t.Node != nil && t.Node.NativeXDP
	switch {
	case hostnet.XDPKeepsLink(d.Driver):
	case asked && !d.hasNativeXDP():
		return f.warn("the file says native-xdp: true, and native XDP is not known to work with this driver", "remove native-xdp")
	case asked:
		f.Found += "; the node tries native XDP first, which can reset the link when it starts and when it stops"
	case d.hasNativeXDP() && d.MTU <= pageMTU && !d.Offloads["lro"]:
		f.Found += fmt.Sprintf("; %s has native XDP, which pays if interrupts keep a CPU busy, and if the link may be down for seconds "+
			"when the node starts or stops: set native-xdp: true", d.Driver)
	}
	return f
}
