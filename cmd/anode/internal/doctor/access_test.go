package doctor

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

func TestWhatOtherMachinesCanDo(t *testing.T) {
	for _, c := range []struct {
		mode          wire.Encryption
		port, problem string
	}{
		{wire.EncryptionRequired, "10.0.0.1:7000", ""},
		{wire.EncryptionOn, "10.0.0.1:7000", "can still send"},
		{wire.EncryptionOff, "10.0.0.1:7000", "travel in clear"},
		{wire.EncryptionOff, "127.0.0.1:7000", ""},
	} {
		target := Target{Ports: []netip.AddrPort{netip.MustParseAddrPort(c.port)}, Node: &Node{Encryption: c.mode}}
		if f := target.access()[0]; (f.State == OK) != (c.problem == "") || !strings.Contains(f.Problem, c.problem) {
			t.Errorf("%+v: %+v", c, f)
		}
	}
}
