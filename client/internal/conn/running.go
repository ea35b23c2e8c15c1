package conn

import "context"

// Running returns a context that ends with the loop, also if the connection closes itself.
func (c *Conn) Running() context.Context { return c.lookUps }

// Port returns the port of the socket, or 0 if the connection uses only TCP.
func (c *Conn) Port() uint16 { return c.socket.Local().Port() }
