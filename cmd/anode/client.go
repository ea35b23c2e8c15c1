package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/cmd/anode/internal/config"
	"github.com/anodekv/anode/cmd/anode/internal/setup"
	"github.com/anodekv/anode/internal/auth/keyfile"
	"github.com/anodekv/anode/internal/auth/login"
	"github.com/anodekv/anode/internal/baseport"
	"github.com/anodekv/anode/internal/parse"
	"github.com/anodekv/anode/txn"
)

// clientFlags adds the flags of commands that use a cluster as its clients do.
func clientFlags(cmd *cobra.Command, timeout string) {
	f := cmd.Flags()
	f.Var(new(serverList), "servers", "`addresses` of some nodes, as host:port,host:port [$ANODE_SERVERS]")
	f.Lookup("servers").DefValue = keyfile.DefaultServer // for the help
	fileFlag(cmd, "key-file", "", "`file` with a credential, or the cluster's client key [$ANODE_KEY_FILE]")
	f.Duration("timeout", config.DefaultTimeout, timeout+" [$ANODE_TIMEOUT]")
	f.String("transport", string(client.TransportAuto), "`protocol`: udp, tcp, or auto for TCP where UDP gets no answer [$ANODE_TRANSPORT]")
	complete(cmd, "transport", cobra.ShellCompDirectiveNoFileComp, "auto", "udp", "tcp")
	fileFlag(cmd, "config", os.Getenv("ANODE_CONFIG"), "`file` that sets servers, key-file, timeout and transport, or the configuration file of a node [$ANODE_CONFIG]")
}

// totalTimeout describes --timeout where it limits the whole command.
const totalTimeout = "time limit of the command"

// loadClient reads the flags, the environment and the file of --config. In a shell it returns the
// settings of that.
func loadClient(cmd *cobra.Command) (config.Client, error) {
	if s := shellOf(cmd); s != nil {
		return s.client, s.refuse(cmd)
	}
	path, err := configPath(cmd)
	if err != nil {
		return config.Client{}, err
	}
	if usesInstalled(cmd, "servers", "ANODE_SERVERS") {
		path = installedFile
	}
	c, err := config.LoadClient(path, changed(cmd, "servers", "key-file", "timeout", "transport", "tls-cert", "tls-key"))
	printWarnings(c.Warnings)
	return c, err
}

// installedFile is the configuration file that `anode setup` writes.
var installedFile = filepath.Join(setup.Dir, "anode.yaml")

// isInstalled reports whether this host is set up as a node.
func isInstalled() bool {
	_, err := os.Stat(installedFile)
	return err == nil || errors.Is(err, fs.ErrPermission)
}

// usesInstalled reports whether this host is set up as a node, and neither a file, nor a flag or
// its variable tells the command whom to ask. The default addresses do not count then, because any
// user can listen there.
func usesInstalled(cmd *cobra.Command, flag, variable string) bool {
	if cmd.Flag("config").Value.String() != "" || cmd.Flags().Changed("config") || cmd.Flags().Changed(flag) || parse.Word(os.Getenv(variable)) != "" {
		return false
	}
	return isInstalled()
}

func clientConfig(c *config.Client) client.Config {
	return client.Config{Servers: c.Servers, Key: c.Key, AlsoKey: c.AlsoKey, ReservedKeys: c.ReservedKeys, Transport: client.Transport(c.Transport)}
}

// withClient calls fn with a client of the cluster. --timeout limits both, and a signal ends them.
func withClient(cmd *cobra.Command, fn func(ctx context.Context, db *client.Client) error) error {
	began := time.Now()
	return withLongClient(cmd, func(ctx context.Context, db *client.Client, timeout time.Duration) error {
		ctx, cancel := context.WithTimeout(ctx, timeout-time.Since(began))
		defer cancel()
		return fn(ctx, db)
	})
}

// withWrite is withClient for commands that change keys in one transaction. keys are those that the
// command line names.
func withWrite(cmd *cobra.Command, keys []string, fn func(ctx context.Context, db *client.Client) error) error {
	return withClient(cmd, func(ctx context.Context, db *client.Client) error {
		if err := hintAtSpelling(ctx, db, keys...); err != nil {
			return unchanged(err)
		}
		return unchanged(fn(ctx, db))
	})
}

// unchanged adds to the error of a transaction that ran out of time or was interrupted that it has
// changed nothing, if that is known.
func unchanged(err error) error {
	if !errors.Is(err, client.ErrOutcomeUnknown) &&
		(errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)) {
		return fmt.Errorf("%w; nothing was changed", err)
	}
	return err
}

// clientTask is the work of a command. It applies the time limit to each of its steps.
type clientTask func(ctx context.Context, db *client.Client, timeout time.Duration) error

// withLongClient is withClient for commands that may run for long. --timeout limits the search for
// the cluster.
func withLongClient(cmd *cobra.Command, fn clientTask) error { return runTask(cmd, false, fn) }

// withAllKeys is withLongClient with a client that may use reserved keys. The client of a shell may
// not, so this one is always new.
func withAllKeys(cmd *cobra.Command, fn clientTask) error { return runTask(cmd, true, fn) }

func runTask(cmd *cobra.Command, reservedKeys bool, fn clientTask) error {
	ctx, stop := untilSignal(cmd)
	defer stop()
	c, err := loadClient(cmd)
	if err != nil {
		return err
	}
	if s := shellOf(cmd); s != nil && !reservedKeys {
		return explain(fn(ctx, s.db, c.Timeout), c.Timeout)
	}
	c.ReservedKeys = reservedKeys
	db, err := openClient(ctx, &c)
	if err != nil {
		return err
	}
	defer db.Close()
	if err = fn(ctx, db, c.Timeout); reservedKeys && errors.Is(err, client.ErrDenied) {
		return explainDenial(err, "this command uses all keys: a dump needs a user with --read '', a restore one with --write '', "+
			"and a dump with --incomplete an admin")
	}
	return explain(err, c.Timeout)
}

// untilSignal returns a context that ends with SIGINT or SIGTERM. It also ends with SIGHUP, when
// the terminal is closed, unless nohup ignores that or a shell of anode has to end by it.
func untilSignal(cmd *cobra.Command) (context.Context, context.CancelFunc) {
	signals := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) && shellOf(cmd) == nil {
		signals = append(signals, syscall.SIGHUP)
	}
	return signal.NotifyContext(cmd.Context(), signals...)
}

// openClient connects to the cluster. If no node runs, it says so after a second, and goes on
// trying until --timeout, because the nodes may be starting.
func openClient(ctx context.Context, c *config.Client) (*client.Client, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	note := time.AfterFunc(time.Second, func() {
		if refused(c) {
			fmt.Fprintf(os.Stderr, "anode: no node answers at %s; trying for %v\n",
				strings.Join(c.Servers, ","), c.Timeout)
		}
	})
	defer note.Stop()
	db, err := client.Open(ctx, clientConfig(c))
	if err != nil {
		return nil, notConnected(c, err)
	}
	return db, nil
}

// refused reports whether the hosts of all servers say that nothing listens at their UDP ports.
// With transport tcp it reports whether none of them accepts a connection.
func refused(c *config.Client) bool {
	if client.Transport(c.Transport) == client.TransportTCP {
		return !slices.ContainsFunc(c.Servers, acceptsTCP)
	}
	return !slices.ContainsFunc(c.Servers, func(server string) bool {
		conn, err := net.Dial("udp", server)
		if err != nil {
			return true
		}
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(200 * time.Millisecond))
		if _, err = conn.Write([]byte{0}); err == nil { // nodes ignore it
			_, err = conn.Read(make([]byte, 1))
		}
		return !errors.Is(err, syscall.ECONNREFUSED)
	})
}

// acceptsTCP reports whether a server accepts TCP connections, as admin endpoints do.
func acceptsTCP(server string) bool {
	conn, err := net.DialTimeout("tcp", server, 200*time.Millisecond)
	if err != nil {
		return false
	}
	_ = conn.Close()
	return true
}

// notConnected explains why there is no connection to the cluster.
func notConnected(c *config.Client, err error) error {
	servers := strings.Join(c.Servers, ",")
	if errors.Is(err, context.Canceled) {
		return fmt.Errorf("interrupted while connecting to %s", servers)
	}
	if errors.Is(err, client.ErrDenied) {
		return fmt.Errorf("cannot log in at %s: %w", servers, err)
	}
	if errors.Is(err, baseport.ErrNotBootstrapped) { // a node has answered, so address and key are right
		return fmt.Errorf("cannot connect to %s within %v: %w", servers, c.Timeout, err)
	}
	hint := "if the cluster has keys, set --key-file"
	if c.Key != nil {
		hint = "nodes ignore clients with another key than theirs, or with an unknown credential; check --key-file"
	}
	if !slices.ContainsFunc(c.Servers, acceptsTCP) { // a node accepts connections whatever the key is
		hint = "no node seems to run there, or a firewall is in between; otherwise, " + hint
	}
	if refused(c) {
		hint = "no node answers there; start the nodes, or check --servers"
		if servers == keyfile.DefaultServer {
			hint += "; this is the default, and --config with the file of a node finds a cluster elsewhere"
		}
		if slices.ContainsFunc(c.Servers, acceptsTCP) {
			hint = "no node answers there; is this the admin address (TCP)? --servers needs the port of a node (UDP)"
		}
	}
	return fmt.Errorf("cannot connect to %s within %v: %w\nHint: %s", servers, c.Timeout, err, hint)
}

// explain adds to an error what the user can do about it.
func explain(err error, timeout time.Duration) error {
	switch {
	case errors.Is(err, client.ErrOutcomeUnknown):
		return fmt.Errorf("%w\nHint: the change may have been made; check before you repeat the command", err)
	case errors.Is(err, client.ErrDenied):
		return explainDenial(err, "an admin sees the rights with 'anode user list', and changes them with 'anode user set'")
	case errors.Is(err, context.DeadlineExceeded):
		err = fmt.Errorf("%w (--timeout is %v)", err, timeout)
		if why, ok := errors.AsType[client.Obstacle](err); ok && (why.Reason == txn.ReasonNotLeader || why.Silent) {
			err = fmt.Errorf("%w\nHint: shard %d has no leader; see 'anode status'", err, uint32(why.Group))
		}
	}
	return err
}

// explainDenial adds a hint about permissions to a denial, unless no change of permissions would
// help. Shards give the reason only as a text.
func explainDenial(err error, hint string) error {
	switch text := err.Error(); {
	case errors.Is(err, login.ErrRevoked): // it says what to do
		return err
	case strings.HasSuffix(text, " is revoked"):
		hint = "ask an admin for a new credential"
	case strings.Contains(text, " all keys ") && !strings.Contains(hint, "all keys"):
		hint = "results are not filtered, so name a prefix that lies within one of the user's; " + hint
	}
	return fmt.Errorf("%w\nHint: %s", err, hint)
}
