package conn

import (
	"net/netip"
	"slices"
	"testing"
)

func TestOpenAsksTheNewAddressesOfItsServers(t *testing.T) {
	old, moved := netip.MustParseAddrPort("127.0.0.1:7000"), netip.MustParseAddrPort("127.0.0.2:7000")
	d := &Discovery{cfg: Options{Servers: []string{"[::1]:7000", moved.String(), old.String()}}}
	got := d.withMoved(t.Context(), []netip.AddrPort{old})
	if !slices.Equal(got, []netip.AddrPort{old, moved}) {
		t.Errorf("it asks %v", got)
	}
}
