package server

import (
	"github.com/anodekv/anode/internal/seal"
	"github.com/anodekv/anode/paxos/transport"
	"github.com/anodekv/anode/paxos/wire"
)

// sizes sets the default size of datagrams and batches, which depend on the interface of the
// address.
func (c *Config) sizes(addr wire.Addr) {
	if c.DatagramBytes == 0 {
		c.DatagramBytes = transport.BytesAt(addr.Addr())
	}
	room := c.DatagramBytes - wire.HeaderSize
	if c.Limits.BatchBytes == 0 {
		c.Limits.BatchBytes = room
	}
	if c.Encryption != wire.EncryptionOff && c.Limits.BatchBytes <= room { // it must still fit
		c.Limits.BatchBytes = min(c.Limits.BatchBytes, room-seal.NodeOverhead)
	}
}
