package server

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/anodekv/anode/shard/admin"
)

// joinEndpoint is the admin endpoint of a node that cannot join its cluster yet. It tells why.
type joinEndpoint struct {
	admin.Node // nil: an endpoint asks a node with the method Unavailable only for its problems

	why  atomic.Pointer[string]
	stop context.CancelFunc // nil until the port is open
	wg   sync.WaitGroup
}

// report sets the reason. The first call opens the port.
func (j *joinEndpoint) report(ctx context.Context, cfg *Config, host string, why error) error {
	j.why.Store(new("the node cannot join the cluster yet, and tries again: " + why.Error()))
	if j.stop != nil || cfg.Admin.Addr == "" {
		return nil
	}
	e, err := admin.Listen(ctx, admin.Config{Addr: cfg.Admin.Addr, ReadOnly: true}, j, cfg.Log, host, cfg.Name)
	if err != nil {
		return err
	}
	ctx, j.stop = context.WithCancel(ctx)
	e.Open()
	j.wg.Go(func() { e.Run(ctx) })
	return nil
}

// close frees the port for the endpoint of the running node.
func (j *joinEndpoint) close() {
	if j.stop != nil {
		j.stop()
		j.wg.Wait()
	}
}

// Unavailable returns why the node has no status, and takes no commands.
func (j *joinEndpoint) Unavailable() string { return *j.why.Load() }

// Problems returns the same as a failure.
func (j *joinEndpoint) Problems(context.Context) []admin.Problem {
	return []admin.Problem{{Cause: admin.CauseBootstrap, Severity: admin.Failure, Text: j.Unavailable()}}
}
