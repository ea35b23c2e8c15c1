package doctor

import (
	"net/netip"
	"slices"

	"github.com/anodekv/anode/internal/wire"
)

// access checks what other machines can read.
func (t *Target) access() []Finding {
	if t.Node == nil {
		return nil
	}
	const fix = "switch the cluster to encryption: required, as docs/access.md describes"
	f := ok("encryption", "%v", t.Node.Encryption)
	switch {
	case t.Node.Encryption == wire.EncryptionRequired:
	case !slices.ContainsFunc(t.Ports, func(p netip.AddrPort) bool { return !p.Addr().IsLoopback() }):
	case t.Node.Encryption == wire.EncryptionOn:
		f = f.warn("holders of the client key can still send keys and values in clear", fix)
	default:
		f = f.warn("keys and values travel in clear", fix)
	}
	return []Finding{f}
}
