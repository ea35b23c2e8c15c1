package client

import "github.com/anodekv/anode/client/internal/conn"

// WindowCalls is the size of the window.
const WindowCalls = conn.WindowCalls

// Controls returns those of the client's connection.
func (c *Client) Controls() conn.Controls { return conn.Controls{Conn: c.conn} }

// Heat lets the next transactions ask for a turn at a key.
func (c *Client) Heat(key string) { c.hot.add(key) }

// IsHot reports whether the client asks for a turn at a key.
func (c *Client) IsHot(key string) bool { return c.hot.has(key) }
