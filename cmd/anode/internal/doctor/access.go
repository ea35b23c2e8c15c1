package doctor

import (
	"net"
	"net/netip"
	"slices"

	"github.com/anodekv/anode/paxos/wire"
)

// access checks what other machines can read, and whether they can give commands.
func (t *Target) access() []Finding {
	if t.Node == nil {
		return nil
	}
	const fix = "switch the cluster to encryption: required, as docs/access.md describes"
	f := ok("encryption", "%v", t.Node.Encryption)
	host, _, err := net.SplitHostPort(t.Node.Admin)
	switch {
	case t.Node.Encryption == wire.EncryptionRequired:
	case err == nil && host != "localhost" && !net.ParseIP(host).IsLoopback():
		f = f.warn("anyone who reaches the admin endpoint at "+t.Node.Admin+" can give commands, and accept the loss of data", fix)
	case !slices.ContainsFunc(t.Ports, func(p netip.AddrPort) bool { return !p.Addr().IsLoopback() }):
	case t.Node.Encryption == wire.EncryptionOn:
		f = f.warn("holders of the client key can still send keys and values in clear", fix)
	default:
		f = f.warn("keys and values travel in clear", fix)
	}
	return []Finding{f}
}
