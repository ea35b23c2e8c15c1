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

// OwnKeys returns how many keys of its entries a scan of the whole transaction would pass.
func (t *Txn) OwnKeys() int {
	n := len(t.entries) - t.own.listed
	for _, leaf := range t.own.keys {
		n += len(leaf)
	}
	return n
}

// KeepAfter is how many deleted keys a scan must pass, so that later ones keep their pairs.
const KeepAfter = keepAfter

// KeptBytes returns the memory of the pairs that scans have kept.
func (t *Txn) KeptBytes() int { return t.rescans.values.bytes }
