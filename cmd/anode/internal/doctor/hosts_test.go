package doctor

import (
	"net/netip"
	"strings"
	"testing"
	"time"
)

func TestClocksOfATimeNamespaceMayDiffer(t *testing.T) {
	p := healthy()
	p.SinceStart = func() (time.Duration, error) { return 2 * time.Hour, nil }
	for offsets, want := range map[string]State{"monotonic 0 0\nboottime 0 0\n": Fail, "monotonic 3600 0\nboottime 0 0\n": OK} {
		p.write("proc/self/timens_offsets", offsets)
		if f := p.bootClock(); f.State != want {
			t.Errorf("%q: %+v", offsets, f)
		}
	}
}

func TestMTUWithIPv6(t *testing.T) {
	p := healthy()
	p.eth0.Networks = []netip.Prefix{netip.MustParsePrefix("fd00::1/64")}
	if f := p.mtu(p.eth0, p.target); f.State != OK {
		t.Errorf("%+v", f)
	}
	p.eth0.MTU = 1492
	if f := p.mtu(p.eth0, p.target); f.State != Warn || !strings.Contains(f.Problem, "only 1380") {
		t.Errorf("%+v", f)
	}
}
