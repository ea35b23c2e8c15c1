package client

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"

	"github.com/anodekv/anode/client/internal/conn"
)

// ErrRefounded means that the nodes now belong to another bootstrap of the cluster: they were
// started with empty data directories, or with the data directories of another cluster. The client
// has closed itself, and the error is an [ErrClosed] too, or an [ErrOutcomeUnknown]. The error of a
// watch is also an [ErrTooOld]. See [Client.Reopen].
var ErrRefounded = conn.ErrRefounded

// Ping returns when a node of the cluster has answered. It needs no shard that serves. It fails
// with [ErrRefounded] if the cluster was bootstrapped again. A client that makes no calls does not
// notice that.
func (c *Client) Ping(ctx context.Context) error {
	switch err := c.conn.Ping(ctx); {
	case errors.Is(err, conn.ErrClosed):
		return c.closed("ping", "")
	case err != nil:
		return c.explain(&Error{Op: "ping", Shard: -1, Kind: contextKind(ctx.Err()), Cause: err, Context: ctx.Err()})
	}
	return nil
}

// Reopen opens another client with the configuration of this one, which stays as it is. It also
// asks the nodes that have joined or moved since this one was opened. It fails with [ErrInvalid] if
// the configuration has a Conn.
func (c *Client) Reopen(ctx context.Context) (*Client, error) {
	if c.config.Conn != nil {
		return nil, newError("open", "", ErrInvalid, errors.New("a client with a Conn of its own cannot be reopened: call Open with a new one"))
	}
	return Open(ctx, c.presentConfig())
}

// presentConfig returns the client's configuration, with the nodes that have joined or moved.
func (c *Client) presentConfig() Config {
	cfg := c.config
	cfg.Servers = slices.Clone(cfg.Servers)
	for _, n := range c.conn.Topology().Nodes {
		if first, _ := c.topology.Node(n.Name); first.Host != n.Host || first.Port != n.Port {
			cfg.Servers = append(cfg.Servers, net.JoinHostPort(n.Host, strconv.Itoa(int(n.Port))))
		}
	}
	return cfg
}
