package main

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/cmd/anode/internal/config"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/shard/status"
)

// keptSettings are the settings of a running node. A node on a new disk can learn some of them
// after its start, so any goroutine may call the methods.
type keptSettings struct {
	log *slog.Logger

	mu       sync.Mutex
	settings *config.Settings
	learned  bool
}

// server returns the configuration for the next start.
func (k *keptSettings) server() server.Config {
	k.mu.Lock()
	defer k.mu.Unlock()
	c := k.settings.Server
	if !k.learned {
		c.Joining = k.learn
	}
	return c
}

// write calls a method of the settings that writes them to the data directory.
func (k *keptSettings) write(method func(*config.Settings) error) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	return method(k.settings)
}

// restore writes the settings again if they are removed, as the node does with its data.
func (k *keptSettings) restore(ctx context.Context) {
	for tick := time.Tick(startAgainAfter); wait.For(ctx, tick); {
		_ = k.write((*config.Settings).Restore) // the node reports a disk that fails
	}
}

// learn gives the settings that are left out the values of a cluster, and keeps them. It returns
// [server.ErrStartAgain] if the node has started with other values. A new cluster has no servers.
func (k *keptSettings) learn(ctx context.Context, servers []string) error {
	before := k.server()
	var nodes []*status.Node
	for len(servers) > 0 {
		var err error
		if nodes, err = reportsOfRunningNodes(ctx, &before, servers); err == nil {
			break
		}
		k.log.Warn("the node cannot learn the settings of the cluster yet, and tries again", "error", err)
		if !wait.Sleep(ctx, startAgainAfter) {
			return ctx.Err()
		}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	learned, err := k.settings.Learn(nodes)
	k.learned = true
	if err != nil || learned == nil {
		return err
	}
	k.log.Info("the node takes settings from its cluster, and keeps them in its data directory", "settings", strings.Join(learned, ", "))
	if now := &k.settings.Server; now.Encryption != before.Encryption || now.LossWindow != before.LossWindow {
		return server.ErrStartAgain
	}
	return nil
}

// reportsOfRunningNodes fails unless a node with final settings has loaded its data and reports its
// status, or all nodes report that they have no such settings.
func reportsOfRunningNodes(ctx context.Context, node *server.Config, servers []string) ([]*status.Node, error) {
	cfg := client.Config{Servers: servers, Transport: client.TransportUDP}
	if keys := node.Keys; !keys.Open() {
		key := keys.Client.Bytes()
		cfg.Key = key[:]
		if also := keys.AcceptOnly.Client.Bytes(); !keys.AcceptOnly.Client.Zero() {
			cfg.AlsoKey = also[:]
		}
	}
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
	provisional := 0
	for _, n := range all.Nodes {
		switch {
		case n.Err != nil:
		case n.EncryptionState == status.Provisional:
			provisional++
		default:
			nodes = append(nodes, n.Node)
		}
	}
	if provisional < len(all.Nodes) && !slices.ContainsFunc(nodes, func(n *status.Node) bool { return !n.Starting }) {
		return nil, fmt.Errorf("none of %d nodes reports its settings", len(all.Nodes))
	}
	return nodes, nil
}
