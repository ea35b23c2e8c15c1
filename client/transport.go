package client

import (
	"fmt"

	"github.com/anodekv/anode/internal/access/baseport"
	"github.com/anodekv/anode/paxos/transport"
	"github.com/anodekv/anode/paxos/wire"
)

// Transport says how a client reaches the nodes. The zero value means [TransportAuto].
type Transport string

const (
	// TransportAuto is like TransportUDP, but uses TCP to a node for as long as the node does not
	// answer by UDP.
	TransportAuto Transport = "auto"
	// TransportUDP uses UDP, and TCP only for messages above 16 KiB.
	TransportUDP Transport = "udp"
	// TransportTCP uses one outgoing TCP connection to the base port of each node, and no UDP.
	// Commits always wait for the log, as with commit: log.
	TransportTCP Transport = "tcp"
)

// Transport returns [TransportTCP] if the client reaches some node by TCP alone at present, and
// otherwise [TransportUDP].
func (c *Client) Transport() Transport {
	if tunneled(c.loop.conn) {
		return TransportTCP
	}
	return TransportUDP
}

func tunneled(conn transport.Conn) bool {
	c, ok := conn.(*transport.ClientConn)
	return ok && c.Tunneled()
}

// open opens a connection that can reach a server.
func (d *discovery) open(server wire.Addr) (err error) {
	o := transport.Options{DatagramBytes: d.cfg.DatagramBytes, PacketBytes: d.cfg.DatagramBytes, Keys: d.frameKeys}
	d.conn, err = baseport.Open(string(d.cfg.Transport), server, d.keys, o)
	d.base = baseport.New(d.conn, d.keys)
	return err
}

// noAnswer returns the error for servers that do not answer. Without UDP the reason is known.
func (d *discovery) noAnswer() error {
	if c, ok := d.conn.(*transport.ClientConn); ok && c.Tunneled() {
		if why := c.Failure(); why != nil {
			return fmt.Errorf("%w (%v)", errNoAnswer, why)
		}
	}
	return errNoAnswer
}
