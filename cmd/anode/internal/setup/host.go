// Package setup makes a host a node: it writes the files that the systemd unit reads, and starts
// the service.
package setup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/anodekv/anode/cmd/anode/internal/config"
	"github.com/anodekv/anode/internal/auth/keyfile"
	"github.com/anodekv/anode/internal/fsync"
	"github.com/anodekv/anode/internal/hosts"
	"github.com/anodekv/anode/internal/parse"
	"github.com/anodekv/anode/internal/printable"
	"github.com/anodekv/anode/txn/topology"
)

// Dir is where the unit looks for its files.
const Dir = config.HostDir

// dialPatience is how long another host may take to accept a connection.
const dialPatience = 3 * time.Second

var dial = (&net.Dialer{Timeout: dialPatience}).DialContext

const joinFile = `# A node that joins a running cluster. "anode config example" shows all settings.
node: %q
join: %q
data-dir: /var/lib/anode
key-file: /etc/anode/keys
`

// Host is what an operator has said about this host. It has either Hosts or Join.
type Host struct {
	// Hosts are those that found the cluster, with so many Shards.
	Hosts  []string
	Shards int
	// Join has the addresses of running nodes.
	Join string
	// Node is the name of this node. With Hosts, [Host.Write] finds it if it is empty.
	Node string
	Zone string
}

// DefaultShards returns the number of shards in the directory's configuration file. Without one, it
// returns the fewest that give each host a replica: more only help a leader whose core is full.
func (h *Host) DefaultShards(dir string) int {
	var present struct{ Shards int }
	text, _ := parse.ReadFile(filepath.Join(dir, "anode.yaml"), parse.SmallFile) // Write reports a file that is wrong
	if settings, err := config.JSON(string(text)); err == nil && json.Unmarshal([]byte(settings), &present) == nil && present.Shards > 0 {
		return present.Shards
	}
	return config.FewestShards(len(h.Hosts))
}

// Write creates the configuration file in a directory, and on the first of the hosts the keys,
// unless it has some. Only their owner and the group can read the keys afterwards. It replaces no
// file, and creates none if a node could not start with them.
func (h *Host) Write(ctx context.Context, dir string, group int) (newKeys bool, err error) {
	text, err := h.configuration(ctx)
	if err != nil {
		return false, err
	}
	file, keys := filepath.Join(dir, "anode.yaml"), filepath.Join(dir, "keys")
	if present, err := parse.ReadFile(file, parse.SmallFile); err == nil && sameSettings(string(present), text) {
		text = string(present)
	} else if err == nil {
		return false, fmt.Errorf("%s exists, and has other settings\nHint: edit it, or delete it and repeat the command. "+
			"If the node runs already, it then needs 'systemctl restart --no-block anode'", file)
	} else if !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	if err := os.Mkdir(dir, 0o700); err == nil {
		_ = os.Chmod(dir, 0o755) // whatever the umask is; the owner may
	}
	staged, err := os.MkdirTemp(dir, ".setup-")
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(staged)) }()
	stagedFile, usedKeys := filepath.Join(staged, "anode.yaml"), keys
	_, err = os.Stat(keys)
	if newKeys = errors.Is(err, fs.ErrNotExist); newKeys {
		usedKeys = filepath.Join(staged, "keys")
		if err := h.createKeys(usedKeys, dir); err != nil {
			return false, err
		}
	}
	if err := errors.Join(fsync.File{Path: stagedFile, Shared: true}.Replace([]byte(text)), os.Chown(usedKeys, os.Geteuid(), group), os.Chmod(usedKeys, 0o640)); err != nil {
		return false, err
	}
	settings, err := config.LoadNode(stagedFile, map[string]string{"node": h.Node, "key-file": usedKeys})
	if err != nil {
		return false, errors.New(strings.ReplaceAll(err.Error(), staged, dir))
	}
	if newKeys {
		if other, ok := listening(ctx, settings.Server.Topology.Nodes[1:]); ok {
			return false, fmt.Errorf("%s is missing, and %s already listens at port %d, so the cluster seems to have keys\nHint: copy them, and repeat the command: %s",
				keys, other.Host, other.Port, copyKeys(other.Host))
		}
	}
	return newKeys, errors.Join(os.Rename(usedKeys, keys), os.Rename(stagedFile, file), fsync.Dir(dir))
}

// sameSettings compares two files without their comments.
func sameSettings(present, wanted string) bool {
	have, unread := config.JSON(present)
	want, _ := config.JSON(wanted) // this package has written it
	return unread == nil && have == want
}

// createKeys writes new keys on the first host only. Hosts with different keys would wait for each
// other for ever.
func (h *Host) createKeys(path, dir string) error {
	if h.Join != "" || h.Node != "n1" {
		return fmt.Errorf("%s/keys is missing, and all nodes need the same keys\nHint: copy them from a host that is set up: %s", dir, h.CopyKeys())
	}
	keys := keyfile.NewKeys()
	return fsync.File{Path: path}.Replace(fmt.Appendf(nil, "replica: %x\nclient: %x\n", keys.Replica, keys.Client))
}

// listening returns one of the nodes that accept a connection. Then the first host is being
// installed again, and new keys would lock it out.
func listening(ctx context.Context, nodes []topology.Node) (topology.Node, bool) {
	for _, n := range nodes {
		if conn, err := dial(ctx, "tcp", net.JoinHostPort(n.Host, fmt.Sprint(n.Port))); err == nil {
			_ = conn.Close() // nothing was sent
			return n, true
		}
	}
	return topology.Node{}, false
}

// CopyKeys returns a command with which other hosts get the keys.
func (h *Host) CopyKeys() string {
	if len(h.Hosts) == 0 {
		return copyKeys("HOST")
	}
	return copyKeys(h.Hosts[0])
}

func copyKeys(from string) string {
	return printable.Shell("scp", net.JoinHostPort(from, Dir+"/keys"), Dir)
}

func (h *Host) configuration(ctx context.Context) (string, error) {
	zone := fmt.Sprintf("zone: %q", h.Zone)
	if h.Join != "" {
		if h.Node == "" {
			return "", errors.New("a node that joins needs a name: add --node")
		}
		return fmt.Sprintf(joinFile, h.Node, h.Join) + zone + "\n", nil
	}
	text, err := config.Example(h.Hosts, h.Shards)
	if err != nil {
		return "", err
	}
	for i, host := range h.Hosts {
		if slices.Contains(h.Hosts[:i], host) {
			return "", fmt.Errorf("--hosts names %s twice, and a host has one service", host)
		}
	}
	if h.Node == "" {
		if h.Node, err = findNode(ctx, h.Hosts); err != nil {
			return "", err
		}
	}
	return strings.NewReplacer("\nnode: n1", "\nnode: "+h.Node, `# zone: ""`, zone).Replace(text), nil
}

// findNode returns the name of the node whose host has an address of this machine.
func findNode(ctx context.Context, all []string) (string, error) {
	interfaces, err := net.InterfaceAddrs()
	if err != nil {
		return "", err
	}
	all = slices.Clone(all)
	for i := range all {
		all[i], _ = parse.Host(all[i]) // [config.Example] has checked it
	}
	var own []string
	for i, found := range new(hosts.Resolver).Resolve(ctx, all) {
		switch {
		case found.Err != nil:
			return "", fmt.Errorf("host %s: %w\nHint: correct it; if it gets its address later, name this node with --node", all[i], found.Err)
		case found.Addr.IsLoopback() && len(all) > 1:
			return "", fmt.Errorf("host %s has the address %v here, which other hosts cannot reach\nHint: correct /etc/hosts, or write addresses", all[i], found.Addr)
		case found.Addr.IsLoopback() || slices.ContainsFunc(interfaces, func(a net.Addr) bool {
			prefix, _ := netip.ParsePrefix(a.String())
			return prefix.Addr() == found.Addr
		}):
			own = append(own, fmt.Sprint("n", i+1))
		}
	}
	if len(own) != 1 {
		return "", fmt.Errorf("%d of the hosts %s have an address of this machine, and exactly one must\nHint: write the addresses that 'ip address' shows on each host",
			len(own), strings.Join(all, ", "))
	}
	return own[0], nil
}
