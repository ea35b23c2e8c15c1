package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"os"
	"runtime"
	"runtime/debug"
	"sync"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/cmd/anode/internal/certificate"
	"github.com/anodekv/anode/cmd/anode/internal/child"
	"github.com/anodekv/anode/cmd/anode/internal/config"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/redis"
	"github.com/anodekv/anode/shard/server"
)

func redisCommand() *cobra.Command {
	var listen, parent string
	cmd := &cobra.Command{
		Use:   "redis",
		Short: "Serve the Redis protocol",
		Long: `Serve the Redis protocol for a cluster until SIGINT or SIGTERM.

Each command, and each MULTI ... EXEC, is a strictly serializable transaction.
The server holds no data, so you can run any number of them, for example one
beside each program. A node runs one itself if its configuration file has
"redis: 127.0.0.1:6379".

The key file must have the client key, or the credential of an admin. Users
of 'anode user add' log in with their name, and their credential as password.
The user "default" may do everything. Its password is the line
"redis-password: TEXT" in the key file, or else the 32 digits of the key. The
key is a password only on loopback and with TLS. If the cluster has no keys, a
server on loopback needs no login.

While the cluster requires encryption, clients of other hosts need TLS: set
--tls-cert and --tls-key. The server reads these files again when they change.

The log is written to standard error. SIGHUP is ignored.

Exit codes:
  0  the server was stopped by a signal
  1  the server could not start, or failed`,
		Example: `  anode redis
  anode redis --listen 10.0.0.5:6379 --tls-cert cert.pem --tls-key key.pem`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, stop, log := asDaemon(cmd)
			defer stop()
			adaptToRedis(parent != "")
			if parent != "" {
				return serveRedisForNode(ctx, log.With("node", parent))
			}
			c, err := loadClient(cmd)
			if err != nil {
				return err
			}
			l, r, err := openRedis(ctx, "--listen", listen, c)
			if ctx.Err() != nil {
				return nil
			}
			if err != nil {
				return err
			}
			return serveRedis(ctx, l, &r, log)
		},
	}
	cmd.Flags().StringVar(&listen, "listen", config.DefaultRedis, "`address` for Redis clients, as host:port")
	fileFlag(cmd, "tls-cert", "", "`file` with the server's certificate chain, in PEM [$ANODE_TLS_CERT]")
	fileFlag(cmd, "tls-key", "", "`file` with its private key, in PEM [$ANODE_TLS_KEY]")
	cmd.Flags().StringVar(&parent, "child-of", "", "`name` of the node that has started this process")
	_ = cmd.Flags().MarkHidden("child-of")
	clientFlags(cmd, "time limit of each Redis command")
	return cmd
}

// adaptToRedis adapts Go's runtime to a Redis server, unless the environment does. The server holds
// no data, so by default it would collect garbage after every few megabytes. It shares its machine
// with a node or a program, so it takes half of the processors. The server sizes its budget by the
// memory limit.
func adaptToRedis(ofNode bool) {
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(redisMemory(server.ProcessMemory(), ofNode))
	}
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400)
	}
	if os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS((runtime.GOMAXPROCS(0) + 1) / 2)
	}
}

// redisMemory returns the memory limit of a Redis server, given that of its cgroup or machine,
// which is 0 if it is not known.
func redisMemory(available int64, ofNode bool) int64 {
	const enough = 2560 << 20
	switch {
	case available == 0:
		return enough
	case ofNode:
		return min(enough, available/4)
	}
	return min(enough, available/4*3)
}

// openRedis opens the socket of a Redis server that does not belong to a node. name is that of the
// flag.
func openRedis(ctx context.Context, name, addr string, c config.Client) (net.Listener, config.Redis, error) {
	r, err := config.NewRedis(name, addr, c, false)
	if err == nil && r.Public && r.TLS == nil {
		var required bool
		if required, err = requiresEncryption(ctx, &c); err == nil {
			err = r.CheckEncryption(name, required)
		}
	}
	if err != nil {
		return nil, r, err
	}
	l, err := listenRedis(name, r.Listen)
	return l, r, err
}

// requiresEncryption reports whether one of the nodes that answer has encryption: required.
func requiresEncryption(ctx context.Context, c *config.Client) (required bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	m, err := client.OpenMonitor(ctx, clientConfig(c))
	if err != nil {
		return false, notConnected(c, err)
	}
	defer m.Close()
	for answered := false; !answered; {
		s, err := m.Status(ctx)
		if err != nil {
			return false, notConnected(c, err)
		}
		for _, n := range s.Nodes {
			if n.Node != nil {
				answered, required = true, required || n.Encryption == wire.EncryptionRequired.String()
			}
		}
	}
	return required, nil
}

// listenRedis opens the socket of a Redis server. name is that of the flag or setting.
func listenRedis(name, addr string) (net.Listener, error) {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("%w\nHint: set %s to another address", err, name)
	}
	return l, nil
}

// serveRedis serves the Redis protocol until the context ends. It closes l.
func serveRedis(ctx context.Context, l net.Listener, c *config.Redis, log *slog.Logger) error {
	defer l.Close()
	opening, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	cfg := clientConfig(&c.Client)
	cfg.ReservedKeys = true
	db, err := client.Open(opening, cfg)
	switch {
	case err != nil && ctx.Err() != nil:
		return nil
	case err != nil:
		return notConnected(&c.Client, err)
	}
	defer db.Close()
	if c.TLS != nil {
		source, err := certificate.NewSource(c.TLS, log)
		if err != nil {
			return err
		}
		defer background(ctx, source.Follow)()
		l = tls.NewListener(l, source.Config())
	}
	if c.Password != "" && c.RedisPassword == "" {
		log.Info(`Redis clients must log in: the password of "default" is the key after "client:" in the key file, ` +
			`unless you add a line "redis-password: TEXT" there`)
	}
	log.Info("Redis server started", "address", l.Addr().String(), "tls", c.TLS != nil, "pid", os.Getpid())
	return redis.Serve(ctx, l, db, redis.Config{Password: c.Password, AlsoPassword: c.AlsoPassword, Timeout: c.Timeout, Log: log})
}

// serveRedisForNode is what the child process of a node does.
func serveRedisForNode(ctx context.Context, log *slog.Logger) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var c config.Redis
	l, err := child.Inherit(&c, cancel)
	if err != nil {
		return err
	}
	return serveRedis(ctx, l, &c, log)
}

// redisChild opens the socket for the Redis server of a node, and describes its process. The server
// has a process of its own, so that no command of a client can crash a replica.
func redisChild(c *config.Redis, node, output string, log *slog.Logger) (*child.Process, error) {
	l, err := listenRedis("redis", c.Listen)
	if err != nil {
		return nil, err
	}
	defer l.Close()
	socket, err := l.(*net.TCPListener).File()
	if err != nil {
		return nil, err
	}
	return &child.Process{
		Name: "the Redis server", Args: []string{"redis", "--child-of", node, "--output", output},
		Settings: c, Socket: socket, Log: log,
	}, nil
}

// background runs fn in a goroutine. stop ends its context and waits for it.
func background(ctx context.Context, fn func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() { fn(ctx) })
	return func() {
		cancel()
		wg.Wait()
	}
}
