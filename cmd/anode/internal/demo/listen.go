package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/anodekv/anode/internal/auth/keyfile"
	"github.com/anodekv/anode/internal/hosts"
	"github.com/anodekv/anode/internal/parse"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/local"
	"github.com/anodekv/anode/shard/offload"
)

// nodePorts is how many ports a node gets if there is room, so that shards can be added.
const nodePorts = 20

// Listener is a cluster for other programs to use, without load and without faults.
type Listener struct {
	// Listen is the address of the first node. The others use the ports above it.
	Listen string
	// Admin is the admin address of the first node, or "off". The others use the ports above it.
	Admin string
	// KeyFile has the cluster's keys. Without keys the cluster listens on loopback only.
	KeyFile       string
	Nodes, Shards int
	Offload       offload.Mode
	Log           *slog.Logger
	// Events gets notes for the user, such as that the key file was created.
	Events io.Writer
}

// Endpoints are the addresses of a cluster.
type Endpoints struct {
	Servers []string `json:"servers"`
	Admin   []string `json:"admin,omitempty"`
	Redis   string   `json:"redis,omitempty"`
}

// Run starts the cluster, calls ready when it serves, and stops it when ctx has ended and
// ready has returned.
func (l *Listener) Run(ctx context.Context, ready func(Endpoints, *local.Cluster) error) error {
	cfg, err := l.config()
	if err != nil {
		return err
	}
	if cfg.Admin != nil {
		if cfg.Sockets, err = os.MkdirTemp("", "anode-"); err == nil {
			defer func() { _ = os.RemoveAll(cfg.Sockets) }()
			cfg.Sockets, _ = filepath.Abs(cfg.Sockets) // it fails only without a working directory
		} else {
			fmt.Fprintf(l.Events, "The nodes take no commands such as 'anode offload': %v\n", err)
		}
	}
	cluster, err := local.Start(ctx, cfg)
	if err != nil {
		return err
	}
	defer cluster.Stop()
	for i := range l.Nodes {
		for !cluster.Recovered(ctx, i) {
			if !wait.Sleep(ctx, 10*time.Millisecond) {
				return errors.New("interrupted before the cluster was ready")
			}
		}
	}
	at := Endpoints{Servers: cluster.Servers()}
	for i := 0; cfg.Admin != nil && i < l.Nodes; i++ {
		at.Admin = append(at.Admin, cfg.Admin(i))
	}
	if err := ready(at, cluster); err != nil {
		return err
	}
	<-ctx.Done()
	return nil
}

func (l *Listener) config() (cfg local.Config, err error) {
	cfg = local.Config{Nodes: l.Nodes, Shards: l.Shards, Open: l.KeyFile == "", Offload: l.Offload, Log: l.Log}
	if cfg.Host, cfg.Port, err = splitHostPort("listen", l.Listen, cfg.Ports()); err != nil {
		return cfg, err
	}
	end := 1 << 16
	if !parse.Off(l.Admin) {
		host, port, err := splitHostPort("admin", l.Admin, l.Nodes)
		if err != nil {
			return cfg, err
		}
		if last := cfg.Port + cfg.Ports() - 1; host == cfg.Host && port <= last && port+l.Nodes > cfg.Port {
			return cfg, fmt.Errorf("--admin is %s, and the nodes and their shards need the ports %d to %d: choose another port, or off", l.Admin, cfg.Port, last)
		}
		cfg.Admin = func(node int) string { return net.JoinHostPort(host, strconv.Itoa(port+node)) }
		if port > cfg.Port {
			end = port
		}
	}
	cfg.MaxShards = min(nodePorts, (end-cfg.Port)/l.Nodes) - 1
	if l.KeyFile == "" {
		if ip := net.ParseIP(cfg.Host); cfg.Host != "localhost" && !ip.IsLoopback() {
			return cfg, fmt.Errorf("--listen is %s, which other hosts can reach: set --key-file, or listen on 127.0.0.1", l.Listen)
		}
		return cfg, nil
	}
	if err := l.createKeys(); err != nil {
		return cfg, err
	}
	keys, err := keyfile.ReadKeys(l.KeyFile)
	if err != nil {
		return cfg, err
	}
	if keys.Replica == [wire.KeySize]byte{} {
		return cfg, fmt.Errorf("key file %s has no replica key: nodes need both keys", l.KeyFile)
	}
	cfg.Keys, cfg.Encryption = local.Keys{Replica: keys.Replica, Client: keys.Client}, wire.EncryptionRequired
	return cfg, nil
}

// createKeys writes new keys into the key file, unless it exists.
func (l *Listener) createKeys() error {
	if _, err := os.Lstat(l.KeyFile); !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	f, err := os.OpenFile(l.KeyFile, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return fmt.Errorf("create the key file: %w", err)
	}
	keys := keyfile.NewKeys()
	_, err = fmt.Fprintf(f, "replica: %x\nclient: %x\n", keys.Replica, keys.Client)
	fmt.Fprintf(l.Events, "created %s with new keys\n", l.KeyFile)
	return errors.Join(err, f.Close())
}

// splitHostPort reads an address that is the first of several ports.
func splitHostPort(flag, addr string, ports int) (host string, port int, err error) {
	a, err := parse.HostPort(addr, "")
	host, port = a.Host, int(a.Port)
	if ip, _ := netip.ParseAddr(host); flag == "listen" && hosts.Check(ip) != nil {
		return "", 0, fmt.Errorf("--listen is %q: %w", addr, hosts.ErrLinkLocal)
	}
	if err != nil || host == "" || port < 1 || port+ports-1 > 65535 {
		return "", 0, fmt.Errorf("--%s is %q: must be host:port, such as 127.0.0.1:7000, with a port from 1 to %d", flag, addr, 65536-ports)
	}
	return host, port, nil
}
