package launch

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
)

const (
	// Nodes is the size of a [Cluster].
	Nodes = 3
	// DefaultPort is the port of the first node.
	DefaultPort = 18100
)

// Cluster is three processes of an anode binary on loopback, each with a configuration file and a
// data directory.
type Cluster struct {
	Program    string // path of the binary; empty builds it from this tree
	Shards     int
	MaxShards  int      // leaves ports free, so that the cluster can grow to this many shards
	Port       int      // of the first node, with the others above it; 0 is DefaultPort
	Admin      bool     // whether nodes have admin endpoints
	Parent     string   // where the cluster creates its directory; empty is the temporary directory
	Durability string   // empty is anode's default
	Extra      []string // further lines of the configuration files
	// Key, if set, is the client key of a cluster that requires encryption.
	Key []byte
	Group
}

// Start starts the processes. It does not wait until they accept requests, because clients do. Call
// [Group.Remove] even after an error.
func (c *Cluster) Start(ctx context.Context) (err error) {
	if !slices.Contains([]string{"", "memory", "async", "sync"}, c.Durability) {
		return fmt.Errorf("anode has no durability %q: choose memory, async or sync", c.Durability)
	}
	if err := cmp.Or(c.portsAreFree(), c.MakeDir(c.Parent, "anode-cluster-")); err != nil {
		return err
	}
	if c.Program == "" {
		if c.Program, err = Build(ctx, "cmd/anode", c.Dir); err != nil {
			return err
		}
	}
	if c.Key != nil {
		keys := fmt.Appendf(nil, "client: %x\nreplica: %x\n", c.Key, NewKey())
		if err := os.WriteFile(c.KeyFile(), keys, 0o600); err != nil {
			return err
		}
	}
	c.env = []string{"ANODE_STOP_WAIT=0s"} // nobody needs the data after the stop
	if !slices.Contains(c.Extra, "offload: off") {
		if err := c.addBPFDir(); err != nil {
			warnOfOffloads.Do(func() {
				fmt.Fprintln(os.Stderr, "warning: anode runs without some or all of its offloads, which need root:", err)
			})
		}
	}
	for i := range Nodes {
		if err := c.SpawnWith(c.config(i), "anode node "+strconv.Itoa(i), c.Program, "serve", "--config"); err != nil {
			return err
		}
	}
	return nil
}

// warnOfOffloads warns once, although a measurement starts many clusters.
var warnOfOffloads sync.Once

// addBPFDir gives the nodes a BPF file system of their own. On a machine that has none mounted,
// nodes with the durability async would otherwise be measured without the offload ack.
func (c *Cluster) addBPFDir() (err error) {
	dir := filepath.Join(c.Dir, "bpf")
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	if c.unmount, err = mountBPF(dir); err != nil {
		return fmt.Errorf("mount a BPF file system: %w", err)
	}
	c.env = append(c.env, "ANODE_BPF_DIR="+dir)
	return nil
}

// NewKey returns a random key.
func NewKey() []byte {
	key := make([]byte, 16)
	_, _ = rand.Read(key) // never fails
	return key
}

// KeyFile is the path of the nodes' keys, if the cluster has a Key.
func (c *Cluster) KeyFile() string { return filepath.Join(c.Dir, "keys") }

func (c *Cluster) config(node int) string {
	var b strings.Builder
	fmt.Fprintf(&b, "cluster: 1\nnode: n%d\nadmin: %s\ndata-dir: %s\nshards: %d\nreplicas: %d\nnodes:\n",
		node, c.AdminOf(node), c.DataDir(node), c.Shards, Nodes)
	for n := range Nodes {
		fmt.Fprintf(&b, "  - {name: n%d, host: 127.0.0.1, port: %d}\n", n, c.portOf(n))
	}
	if c.Key != nil {
		fmt.Fprintf(&b, "key-file: %s\nencryption: required\n", c.KeyFile())
	}
	if c.Durability != "" {
		fmt.Fprintln(&b, "durability:", c.Durability)
	}
	return b.String() + strings.Join(c.Extra, "\n")
}

func (c *Cluster) portOf(node int) int {
	return cmp.Or(c.Port, DefaultPort) + node*(max(c.Shards, c.MaxShards)+1)
}

// portsAreFree fails if another process uses a port of the cluster. Otherwise the clients would
// measure that process.
func (c *Cluster) portsAreFree() error {
	for port := c.portOf(0); port < c.portOf(Nodes); port++ {
		socket, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port})
		if err != nil {
			return fmt.Errorf("a port of anode's nodes is not free; does another measurement run? %w", err)
		}
		_ = socket.Close()
	}
	return nil
}

// Servers returns the addresses for clients.
func (c *Cluster) Servers() (all []string) {
	for n := range Nodes {
		all = append(all, fmt.Sprint("127.0.0.1:", c.portOf(n)))
	}
	return all
}

// AdminOf returns the address of a node's admin endpoint, above the ports of all nodes, or "off".
func (c *Cluster) AdminOf(node int) string {
	if !c.Admin {
		return "off"
	}
	return fmt.Sprint("127.0.0.1:", c.portOf(Nodes)+node)
}

// Build builds a program of this source tree, such as "cmd/anode", in its own module, and returns
// its path in dir. Its version is the commit, if there is a repository.
func Build(ctx context.Context, source, dir string, tags ...string) (program string, err error) {
	root, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}", "github.com/anodekv/anode").Output()
	if err != nil {
		return "", fmt.Errorf("find the source of %s: %w: run this in anode's source tree", source, err)
	}
	if program, err = filepath.Abs(filepath.Join(dir, filepath.Base(source))); err != nil {
		return "", err
	}
	args := []string{"build", "-C", filepath.Join(strings.TrimSpace(string(root)), source), "-tags", strings.Join(tags, ","), "-o", program}
	if commit, err := exec.CommandContext(ctx, "git", "describe", "--always", "--dirty", "--abbrev=12").Output(); err == nil {
		args = append(args, "-ldflags", "-X main.version="+strings.TrimSpace(string(commit)))
	}
	if out, err := exec.CommandContext(ctx, "go", args...).CombinedOutput(); err != nil {
		return "", fmt.Errorf("build %s: %w: %s", source, err, out)
	}
	return program, nil
}
