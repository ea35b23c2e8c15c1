package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/cmd/anode/internal/config"
	"github.com/anodekv/anode/cmd/anode/internal/systemd"
	"github.com/anodekv/anode/internal/base/wait"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/shard/status"
)

// startAgainAfter is the pause before a node tries a step of its start again.
const startAgainAfter = time.Second

// errLearned ends a start whose settings the cluster has raised.
var errLearned = errors.New("the node has taken settings from the cluster")

// startNode starts a node.
//
// A service waits for its address, because a bond or a second NIC can come late at boot, and
// systemd gives up after five failures. Elsewhere a missing address is a mistake.
func startNode(ctx context.Context, s *config.Settings) (*server.Node, error) {
	log := s.Server.Log
	if s.Recalled != nil {
		log.Info("settings that are left out keep their values from the data directory", "settings", strings.Join(s.Recalled, ", "))
	}
	s.Server.Joining = func(ctx context.Context, servers []string) error { return learnSettings(ctx, s, servers) }
	for waited := false; ; {
		node, err := server.Start(ctx, s.Server)
		switch {
		case errors.Is(err, errLearned):
			s.Server.Joining = nil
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

// keepSettings writes the kept settings again if they are removed, as the node does with its data.
func keepSettings(ctx context.Context, s *config.Settings) {
	for tick := time.Tick(startAgainAfter); wait.For(ctx, tick); {
		_ = s.Restore() // the node reports a disk that fails
	}
}

// learnSettings raises the settings that are left out to those of a cluster. It returns
// [errLearned] if it has raised any.
func learnSettings(ctx context.Context, s *config.Settings, servers []string) error {
	cfg := client.Config{Servers: servers, Transport: client.TransportUDP}
	if keys := s.Server.Keys; !keys.Open() {
		key := keys.Client.Bytes()
		cfg.Key = key[:]
		if also := keys.AcceptOnly.Client.Bytes(); !keys.AcceptOnly.Client.Zero() {
			cfg.AlsoKey = also[:]
		}
	}
	nodes, err := reportsOfRunningNodes(ctx, cfg)
	for ; err != nil; nodes, err = reportsOfRunningNodes(ctx, cfg) {
		s.Server.Log.Warn("the node cannot learn the settings of the cluster yet, and tries again", "error", err)
		if !wait.Sleep(ctx, startAgainAfter) {
			return ctx.Err()
		}
	}
	learned, err := s.Learn(nodes)
	if err != nil || learned == nil {
		return err
	}
	s.Server.Log.Info("the node takes settings from the cluster that it joins, and keeps them in its data directory", "settings", strings.Join(learned, ", "))
	return errLearned
}

// reportsOfRunningNodes fails unless at least one node has loaded its data, and reports its status.
func reportsOfRunningNodes(ctx context.Context, cfg client.Config) ([]*status.Node, error) {
	m, err := client.OpenMonitor(ctx, cfg)
	if err != nil {
		return nil, err
	}
	defer m.Close()
	all, err := m.Status(ctx)
	if err != nil {
		return nil, err
	}
	var nodes []*status.Node
	for _, n := range all.Nodes {
		if n.Err == nil {
			nodes = append(nodes, n.Node)
		}
	}
	if !slices.ContainsFunc(nodes, func(n *status.Node) bool { return !n.Starting }) {
		return nil, fmt.Errorf("none of %d nodes reports its status", len(all.Nodes))
	}
	return nodes, nil
}
