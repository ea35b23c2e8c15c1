package client

import (
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/client/internal/conn"
	"github.com/anodekv/anode/internal/env"
)

// clientExtras and txnExtras have the methods of a client and of a transaction that are only for
// the other packages of this module. These packages call them through [extra.Of].
type (
	clientExtras struct{ *Client }
	txnExtras    struct{ *Txn }
)

// Client and Txn embed these aliases. A field with the name Link would be public.
type (
	clientLink = extra.Link[clientExtras]
	txnLink    = extra.Link[txnExtras]
)

// linked returns t with its link set. Each new Txn needs that, and so does a copy.
func (t *Txn) linked() *Txn {
	t.txnLink = extra.LinkTo(txnExtras{t})
	return t
}

// Env returns the process in which the client runs.
func (c clientExtras) Env() env.Env { return c.env }

// RequiresEncryption reports whether some node had encryption: required when it last answered.
func (c clientExtras) RequiresEncryption() bool { return c.conn.Encryption().Required }

// Port returns the port from which the client sends by UDP.
func (c clientExtras) Port() uint16 { return c.conn.Port() }

// CommitApart makes each transaction a command of its own, for measurements without batches.
func (c clientExtras) CommitApart() { conn.Controls{Conn: c.conn}.CommitApart() }

// Readers returns the number of transactions and snapshots for which shards keep old versions.
func (c clientExtras) Readers() int { return conn.Controls{Conn: c.conn}.Readers() }
