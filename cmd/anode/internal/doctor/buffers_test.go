package doctor

import (
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// finding returns the result of one check, which is zero if the check has not run.
func (p *patient) finding(t *testing.T, check string) Finding {
	t.Helper()
	r, err := Examine(&p.Machine, p.target)
	if err != nil {
		t.Fatal(err)
	}
	if i := slices.IndexFunc(r.Findings, func(f Finding) bool { return f.Check == check }); i >= 0 {
		return r.Findings[i]
	}
	return Finding{}
}

func TestSocketBuffers(t *testing.T) {
	for _, c := range []struct {
		receive, send string
		state         State
		fix           string
	}{
		{"212992\n", "212992\n", Warn, "sysctl -w net.core.rmem_max=4194304 net.core.wmem_max=4194304;"},
		{"16777216\n", "4194303\n", Warn, "sysctl -w net.core.wmem_max=4194304;"}, // it lowers nothing
		{"4194304\n", "4194304\n", OK, ""},
		{"", "", OK, ""},
	} {
		p := healthy()
		p.write("proc/sys/net/core/rmem_max", c.receive)
		p.write("proc/sys/net/core/wmem_max", c.send)
		if f := p.finding(t, "socket buffers"); f.State != c.state || !strings.HasPrefix(f.Fix, c.fix) || !strings.Contains(f.Found, strings.TrimSpace(c.send)) {
			t.Errorf("%+v: %+v", c, f)
		}
	}
}

func TestANodeOnLoopback(t *testing.T) {
	for _, c := range []struct {
		own, member string
		state       State
	}{
		{"127.0.1.1:7000", "10.0.0.2", Fail},
		{"127.0.1.1:7000", "10.0.0.1", ""}, // on this machine
		{"127.0.1.1:7000", "127.0.0.1", ""},
		{"10.0.0.1:7000", "10.0.0.2", ""},
	} {
		p := healthy()
		p.target.Ports, p.target.Members = []netip.AddrPort{netip.MustParseAddrPort(c.own)}, addrs(c.member)
		p.Bind = func(a netip.AddrPort) error {
			if a.Addr().String() == "10.0.0.2" {
				return syscall.EADDRNOTAVAIL
			}
			return nil
		}
		if f := p.finding(t, "address"); f.State != c.state || c.state == Fail && !strings.Contains(f.Fix, "/etc/hosts") {
			t.Errorf("%+v: %+v", c, f)
		}
	}
}
