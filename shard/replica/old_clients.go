package replica

import "github.com/anodekv/anode/paxos/wire"

// oldClients has the addresses that [Config.OldClient] has got lately, by the low bits of their
// ports. So hardly any request of an old client costs a call.
type oldClients [64]struct {
	addr  wire.Addr
	until wire.Time
}

// due reports whether an address is to be reported now.
func (o *oldClients) due(now wire.Time, addr wire.Addr) bool {
	last := &o[int(addr.Port())%len(o)]
	if last.addr == addr && now < last.until {
		return false
	}
	last.addr, last.until = addr, now.Add(wire.Second)
	return true
}
