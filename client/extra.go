package client

import (
	"time"

	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/client/internal/conn"
	"github.com/anodekv/anode/internal/env"
	"github.com/anodekv/anode/txn"
)

// These types have the methods that package extra describes. Each holds only a pointer, so that
// it becomes an interface without an allocation.
type (
	linkedClient struct{ *Client }
	linkedTxn    struct{ *Txn }
)

func init() {
	extra.Client = func(db interface{ EarlyCommits() (early, sent uint64) }) extra.Cluster {
		return linkedClient{db.(*Client)}
	}
	extra.Txn = func(tx interface{ Sum(key string) int64 }) extra.Transaction { return linkedTxn{tx.(*Txn)} }
}

func (c linkedClient) Env() env.Env { return c.env }

func (c linkedClient) RequiresEncryption() bool { return c.conn.Encryption().Required }

func (c linkedClient) Port() uint16 { return c.conn.Port() }

func (c linkedClient) CommitApart() { conn.Controls{Conn: c.conn}.CommitApart() }

func (c linkedClient) KeepVersions(snapshot time.Time) (release func()) {
	reader := &conn.Reader{Bounded: true}
	c.conn.KeepVersions(reader, txn.Timestamp(snapshot.UnixNano()), conn.AllShards)
	return func() { c.conn.ReleaseVersions(reader) }
}

func (c linkedClient) Readers() int { return conn.Controls{Conn: c.conn}.Readers() }
