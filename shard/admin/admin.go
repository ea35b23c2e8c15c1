package admin

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/anodekv/anode/internal/auth/audit"
)

// DefaultAddr is the default address of the admin endpoint, for a node that has its machine for
// itself.
const DefaultAddr = "127.0.0.1:7070"

// LookTime is how long a replica may take to report its state. It answers between two iterations,
// which take microseconds, or as long as the disk takes to save a promise.
const LookTime = 2 * time.Second

// Limits for those who ask. Clients may be slow, or many, and the node has other work.
const (
	// headerTime is for the head of a request, and readTime for all of it.
	headerTime = 5 * time.Second
	readTime   = 10 * time.Second
	// answerTime is for an answer, and profileTime for a profile, which first has to measure.
	answerTime  = 10 * time.Second
	profileTime = 2 * time.Minute
	// idleTime is longer than the usual interval between two scrapes.
	idleTime = 2 * time.Minute
	// stopTime is how long unfinished answers may take when the node stops.
	stopTime = time.Second
	// headerBytes and bodyBytes are far more than any request takes.
	headerBytes = 16 << 10
	bodyBytes   = 4 << 10
	// maxRequests are answered at a time, and as many again for each of the two probes.
	maxRequests = 16
)

// Config configures the endpoint. Anyone who reaches it needs no key. So unless it only reads, it
// belongs on loopback, or behind something that authenticates its users.
type Config struct {
	// Addr is the TCP address, as host:port; empty means that there is no endpoint. Nodes of one
	// host need different ones.
	Addr string
	// Pprof adds Go's profiles under /debug/pprof/. They slow the node down while they measure.
	Pprof bool
	// ReadOnly makes the port refuse commands and profiles. The refusal names Socket, the path at
	// which [Endpoint.ServeCommands] takes them. A node always sets ReadOnly.
	ReadOnly bool
	Socket   string
}

// Endpoint serves operators over HTTP.
type Endpoint struct {
	node        Node
	names       []string // under which the endpoint may be asked
	pprof       bool
	readOnly    bool
	socket      string
	instance    string // a random name of the running node
	log         *slog.Logger
	audit       *audit.Log
	listener    net.Listener
	server      *http.Server
	opened      chan struct{}
	room        chan struct{}            // holds one for each request that is being answered
	probes      map[string]chan struct{} // the same for each probe, by its path
	connections connections
}

// Listen opens the endpoint's port, before any replica has started: another node may have the port.
// Nobody is answered before [Endpoint.Run] runs. names are the names of the node and of its host.
func Listen(ctx context.Context, cfg Config, node Node, log *slog.Logger, names ...string) (*Endpoint, error) {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", cfg.Addr)
	if err != nil {
		return nil, fmt.Errorf("admin endpoint: %w: choose another address: each node on a host needs its own", err)
	}
	e := newEndpoint(cfg, node, log, listener, rand.Text())
	configured, _, _ := net.SplitHostPort(cfg.Addr)
	e.names = append(names, configured)
	if !e.local() && !e.readOnly {
		log.Warn("the admin endpoint is open to other machines: anyone who reaches it can read the state of this node, "+
			"and can accept the loss of a shard's data", "admin", listener.Addr().String())
	}
	log.Info("the admin endpoint listens", "admin", listener.Addr().String())
	return e, nil
}

func newEndpoint(cfg Config, node Node, log *slog.Logger, listener net.Listener, instance string) *Endpoint {
	e := &Endpoint{
		node: node, pprof: cfg.Pprof, readOnly: cfg.ReadOnly, socket: cfg.Socket, instance: instance, log: log, audit: audit.New(log),
		listener: listener, opened: make(chan struct{}), room: make(chan struct{}, maxRequests),
		probes: map[string]chan struct{}{"/livez": make(chan struct{}, maxRequests), "/readyz": make(chan struct{}, maxRequests)},
	}
	e.server = &http.Server{
		Handler: e.connections.mark(e.handler()), ConnContext: e.connections.add, ConnState: e.connections.change,
		ReadHeaderTimeout: headerTime, ReadTimeout: readTime, WriteTimeout: profileTime, IdleTimeout: idleTime,
		MaxHeaderBytes: headerBytes, ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelWarn),
	}
	return e
}

// Addr returns the address of the endpoint.
func (e *Endpoint) Addr() string { return e.listener.Addr().String() }

// local reports whether only this machine can reach the endpoint.
func (e *Endpoint) local() bool {
	addr, err := netip.ParseAddrPort(e.Addr())
	return err == nil && addr.Addr().Unmap().IsLoopback()
}

// Open lets the endpoint ask its node. Until then it answers that the node starts.
func (e *Endpoint) Open() { close(e.opened) }

// Run serves until the context ends. When it returns, the port is free and no request is being
// answered.
func (e *Endpoint) Run(ctx context.Context) {
	e.server.BaseContext = func(net.Listener) context.Context { return ctx }
	var closing sync.WaitGroup
	closing.Go(func() { <-ctx.Done(); e.close() })
	if err := e.server.Serve(e.listener); !errors.Is(err, http.ErrServerClosed) {
		e.log.Error("the admin endpoint has closed", "error", err)
	}
	closing.Wait()
	for range cap(e.room) {
		e.room <- struct{}{} // requests that are still being answered find the connection closed, and end
		for _, room := range e.probes {
			room <- struct{}{}
		}
	}
}

func (e *Endpoint) close() {
	ctx, cancel := context.WithTimeout(context.Background(), stopTime)
	defer cancel()
	if e.server.Shutdown(ctx) != nil {
		_ = e.server.Close()
	}
}
