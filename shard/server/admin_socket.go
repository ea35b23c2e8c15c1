package server

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"

	"github.com/anodekv/anode/internal/adminsock"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/health"
)

// commandSocket is the socket at which a node takes commands. After [Start], only [fileWatch] uses
// it.
type commandSocket struct {
	endpoint *admin.Endpoint
	path     string              // empty if the node has no place for it
	listener *adminsock.Listener // nil while there is none
	stop     func()              // returns when no command runs any more
}

// adminConfig returns the configuration of the admin endpoint. Its port only reads: whoever may
// scrape metrics must not be able to accept a data loss.
func (n *Node) adminConfig() admin.Config {
	c := n.cfg.Admin
	c.ReadOnly = true
	if n.data != nil {
		c.Socket = filepath.Join(n.data.dir.Path(), adminsock.Name)
	}
	return c
}

// missing reports whether the socket is needed, and is not at its path.
func (s *commandSocket) missing() bool {
	return s.path != "" && (s.listener == nil || !s.listener.InPlace())
}

// keep opens the socket for commands, unless it is there or not needed. The data directory
// must be in its place. A node without the socket serves, and warns.
func (s *commandSocket) keep(log *slog.Logger, problems *health.Reported) {
	if !s.missing() {
		return
	}
	s.close()
	ctx, cancel := context.WithCancel(context.Background())
	l, err := adminsock.Listen(ctx, s.path)
	p := admin.Problem{Cause: admin.CauseSocket, Severity: admin.Warning, Resolved: "the node takes commands again"}
	if err != nil {
		cancel()
		p.Text = fmt.Sprintf("the node takes no commands, such as `anode recover`: %v; make room for a Unix socket at that path", err)
		problems.Add(p)
		return
	}
	problems.Remove(p)
	log.Info("the admin port only reads, and commands go to a socket", "socket", s.path)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		s.endpoint.ServeCommands(ctx, l)
	}()
	s.listener, s.stop = l, func() {
		cancel()
		<-ended
	}
}

func (s *commandSocket) close() {
	if s.listener != nil {
		s.listener.Remove()
		s.stop()
		s.listener = nil
	}
}
