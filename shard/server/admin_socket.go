package server

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/anodekv/anode/internal/adminsock"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/shard/admin"
)

// commandSocket is the socket at which a node takes commands if its admin port only reads. After
// [Start], only [Node.watchFiles] uses it.
type commandSocket struct {
	listener *adminsock.Listener // nil while there is none
	stop     func()              // returns when no command runs any more
}

// adminConfig returns the configuration of the admin endpoint. With [wire.EncryptionRequired],
// whoever may scrape metrics must not be able to accept a data loss.
func (n *Node) adminConfig() admin.Config {
	c := n.cfg.Admin
	c.ReadOnly = c.ReadOnly || n.cfg.Encryption == wire.EncryptionRequired
	if c.Socket = ""; c.ReadOnly && n.data != nil {
		c.Socket = filepath.Join(n.data.dir.Path(), adminsock.Name)
	}
	return c
}

// keepSocket opens the socket for commands, unless it is there or not needed. The data directory
// must be in its place. A node without the socket serves, and warns.
func (n *Node) keepSocket() {
	path, s := n.adminConfig().Socket, &n.socket
	if n.admin == nil || path == "" || s.listener != nil && s.listener.InPlace() {
		return
	}
	s.close()
	ctx, cancel := context.WithCancel(context.Background())
	l, err := adminsock.Listen(ctx, path)
	p := admin.Problem{Cause: admin.CauseSocket, Severity: admin.Warning, Resolved: "the node takes commands again"}
	if err != nil {
		cancel()
		p.Text = fmt.Sprintf("the node takes no commands, such as `anode recover`: %v; make room for a Unix socket at that path", err)
		n.Report(p)
		return
	}
	n.Solved(p)
	n.cfg.Log.Info("the admin port only reads, and commands go to a socket", "socket", path)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		n.admin.ServeCommands(ctx, l)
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
