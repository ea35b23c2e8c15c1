package doctor

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/anodekv/anode/bpf"
)

func routeOfPatient(_, to netip.Addr) (Route, error) {
	switch to.String() {
	case "10.0.0.1":
		return Route{Device: "lo", Local: true}, nil
	case "10.0.0.4":
		return Route{Device: "eth0"}, nil
	case "10.0.0.5":
		return Route{Device: "eth1", Resolved: true}, nil
	case "192.0.2.1":
		return Route{}, errors.New("network is unreachable")
	}
	return Route{Device: "eth0", Resolved: true}, nil
}

func covering(network string) func(netip.Addr) ([]netip.Prefix, error) {
	return func(netip.Addr) ([]netip.Prefix, error) { return []netip.Prefix{netip.MustParsePrefix(network)}, nil }
}

func TestTheRouteChoosesTheInterface(t *testing.T) {
	for members, want := range map[string]string{"10.0.0.5 10.0.0.2 10.0.0.3": "eth0", "10.0.0.1 10.0.0.1 10.0.0.5": "eth1", "192.0.2.1": "dummy0"} {
		if got := routedDevice(&Target{Device: "dummy0", Members: addrs(strings.Fields(members)...)}, routeOfPatient); got != want {
			t.Errorf("with the members %s: %s, want %s", members, got, want)
		}
	}
}

// The test tries the attach modes of a node, and never one that can reset the link.
func TestProof(t *testing.T) {
	for _, c := range []struct {
		driver       string
		fail         map[bpf.AttachMode]error
		tried, found string
	}{
		{"ice", nil, "[tcx]", "tcx, tested"},
		{"ice", map[bpf.AttachMode]error{bpf.TCX: bpf.ErrUnsupported}, "[tcx clsact]", "clsact, tested"},
		{"ice", map[bpf.AttachMode]error{bpf.TCX: bpf.ErrUnproven}, "[tcx]", "none"},
		{"virtio_net", nil, "[native XDP]", "native XDP, tested"},
		{"virtio_net", map[bpf.AttachMode]error{bpf.NativeXDP: errors.New("MTU too large")}, "[native XDP tcx]", "MTU too large"},
		{"virtio_net", map[bpf.AttachMode]error{bpf.NativeXDP: bpf.ErrPermission}, "[native XDP]", "none"},
	} {
		p := healthy()
		p.target.Prove, p.target.Node.NativeXDP, p.eth0.Driver = true, true, c.driver
		var tried []bpf.AttachMode
		p.Prove = func(device string, r bpf.AttachMode, peers []netip.Addr) error {
			if tried = append(tried, r); device != "eth0" || fmt.Sprint(peers) != "[10.0.0.2 10.0.0.3]" {
				t.Errorf("proven on %s with %v", device, peers)
			}
			return c.fail[r]
		}
		f := p.attachMode(p.eth0, p.target)
		if fmt.Sprintf("%v", tried) != c.tried || !strings.Contains(f.Found, c.found) || (f.State == Fail) != (c.found == "none") {
			t.Errorf("%s, %v: %+v after %v", c.driver, c.fail, f, tried)
		}
	}
}

func TestNativeXDPIsAdvisedWhereItWorks(t *testing.T) {
	for _, c := range []struct {
		driver, release string
		mtu             int
		mode            string
		advised         bool
	}{
		{"ice", "6.8.0", 1500, "tcx", true},
		{"ice", "6.1.0", 1500, "clsact", true},
		{"ice", "6.8.0", 9000, "tcx", false},
		{"e1000", "6.8.0", 1500, "tcx", false},
		{"veth", "6.8.0", 1500, "tcx", false},
		{"virtio_net", "6.1.0", 1500, "native XDP", false},
	} {
		p := healthy()
		p.eth0.Driver, p.Release, p.eth0.MTU = c.driver, c.release, c.mtu
		f := p.attachMode(p.eth0, p.target)
		if f.State != OK || !strings.HasPrefix(f.Found, "probably "+c.mode) || strings.Contains(f.Found, "native-xdp: true") != c.advised {
			t.Errorf("%+v: %+v", c, f)
		}
	}
}
