package main

import (
	"context"
	"errors"
	"syscall"
	"time"

	"github.com/anodekv/anode/cmd/anode/internal/systemd"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/shard/server"
)

// startAgainAfter is the pause before a node tries a step of its start again.
const startAgainAfter = time.Second

// startNode starts a node.
//
// A service waits for its address, because a bond or a second NIC can come late at boot, and
// systemd gives up after five failures. Elsewhere a missing address is a mistake.
func startNode(ctx context.Context, s *keptSettings) (*server.Node, error) {
	log := s.log
	for waited := false; ; {
		node, err := server.Start(ctx, s.server())
		switch {
		case errors.Is(err, server.ErrStartAgain):
			continue
		case errors.Is(err, syscall.EADDRNOTAVAIL) && systemd.Supervises():
			if !waited {
				log.Warn("this host does not have the address of the node, and the node waits for it", "error", err)
			}
			systemd.NotifyStatus("waits for its address: " + err.Error())
			if waited = true; wait.Sleep(ctx, startAgainAfter) {
				continue
			}
			return nil, ctx.Err()
		case err != nil:
			return nil, err
		}
		return node, nil
	}
}
