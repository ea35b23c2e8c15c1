package doctor

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/transport"
)

func TestPathsToMembers(t *testing.T) {
	wide, narrow, silent := transport.Path{Bytes: 8972, Settled: true}, transport.Path{Bytes: 1472, Settled: true, Narrow: true}, transport.Path{Bytes: 1200}
	for _, c := range []struct {
		second transport.Path
		state  State
		words  string
	}{
		{wide, OK, "2 of 2 members answer; datagrams of 8972 bytes reach them"},
		{narrow, Warn, "than the network carries to 10.0.0.3:7000 (1472 bytes)"},
		{silent, OK, "1 of 2 members answer; datagrams of 8972 bytes reach them; run the doctor again when nodes of this version run at 10.0.0.3:7000"},
	} {
		p := healthy()
		p.target.Bases = []netip.AddrPort{netip.MustParseAddrPort("10.0.0.2:7000"), netip.MustParseAddrPort("10.0.0.3:7000")}
		p.ProbePath = func(_ netip.Addr, to netip.AddrPort) (transport.Path, error) {
			return map[netip.AddrPort]transport.Path{p.target.Bases[0]: wide, p.target.Bases[1]: c.second}[to], nil
		}
		if f := p.paths(p.target)[0]; f.State != c.state || !strings.Contains(f.Found+f.Problem, c.words) {
			t.Errorf("%+v: %+v", c.second, f)
		}
	}
}
