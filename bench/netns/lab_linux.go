package netns

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/anodekv/anode/bench/launch"
	"github.com/anodekv/anode/internal/auth/keyfile"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/offload"
	"github.com/anodekv/anode/shard/server"
)

const (
	port      = 7000
	adminPort = 7070
	// startTime bounds how long a cluster may take to elect leaders and to attach its kernel
	// programs.
	startTime = 2 * time.Minute
	maxShards = 64
	maxNodes  = 64
)

// Config configures a lab.
type Config struct {
	// Name identifies the lab. Several labs can exist at the same time.
	Name string `json:"Name"`
	// Replicas is the number of replicas of each shard. Nodes is the number of nodes; 0 is one for
	// each replica, each with a replica of every shard.
	Replicas int          `json:"Replicas"`
	Shards   int          `json:"Shards"`
	Nodes    int          `json:"Nodes"`
	Offload  offload.Mode `json:"Offload"`
	// Durability is the setting of the nodes; the zero value is Memory.
	Durability server.Durability `json:"Durability"`
	// Encryption is the setting of the nodes.
	Encryption wire.Encryption `json:"Encryption"`
	// BatchCommands is the maximum number of commands per log entry; 0 is no limit. With 1 the
	// clients of a [Meter] merge no transactions either.
	BatchCommands int `json:"BatchCommands"`
	// Settings has additional keys of the nodes' configuration file, for example "lease": "0s".
	Settings map[string]string `json:"Settings"`
	// DataDir has a data directory for each node. By default they are among the lab's files, which
	// are in memory.
	DataDir string `json:"DataDir"`
	// Program is the path of the anode binary. The lab keeps a copy for restarts.
	Program string `json:"Program"`
	// Flags and Env are added to the command line and to the environment of the nodes.
	Flags []string `json:"Flags"`
	Env   []string `json:"Env"`
	// Here uses this process's network namespace for the clients. No other process may use it, see
	// [Isolate].
	Here bool `json:"Here"`
	// Loopback puts all nodes and clients into one namespace, on its loopback. Partitions are
	// impossible there.
	Loopback bool `json:"Loopback"`
	// Owned labs belong to this process. If it ends without removing them, the next lab does.
	Owned bool `json:"Owned"`
	// Network connects the nodes and the clients.
	Network Network `json:"Network"`
	// Spares is the number of additional hosts, on which nodes can join later.
	Spares int `json:"Spares"`
	// Single gives each shard only one replica. Replicas then only sets the default of Nodes.
	Single bool `json:"Single"`
	// Zones are given to the nodes in turn.
	Zones []string `json:"Zones"`
}

// Lab is a running cluster. It is safe for concurrent use.
type Lab struct {
	mu    sync.Mutex // guards the file, the processes in state, and cuts
	state *state
	cuts  map[cable]bool // enforced by nft
}

// check returns an error if this process cannot make labs.
func check(name string) error {
	if os.Geteuid() != 0 {
		return ErrPrivileges
	}
	if _, err := exec.LookPath("ip"); err != nil {
		return fmt.Errorf("%w: ip, of the package iproute2", ErrTool)
	}
	return checkName(name)
}

// Up makes a lab. It returns when the cluster serves and the nodes have finished attaching their
// kernel programs. After an error nothing is left.
func Up(ctx context.Context, cfg Config) (*Lab, error) {
	if err := check(cfg.Name); err != nil {
		return nil, err
	}
	if err := cfg.check(); err != nil {
		return nil, err
	}
	if err := Sweep(ctx); err != nil {
		return nil, err
	}
	l := newLab(cfg)
	if cfg.Owned {
		var err error
		if l.state.Owner, err = observe(os.Getpid()); err != nil {
			return nil, err
		}
	}
	if err := l.claim(); err != nil {
		return nil, err
	}
	if err := l.make(ctx); err != nil {
		return nil, errors.Join(err, Down(context.WithoutCancel(ctx), cfg.Name))
	}
	return l, nil
}

// newLab returns a lab of which nothing exists yet.
func newLab(cfg Config) *Lab {
	l := &Lab{state: &state{Config: cfg}}
	for i := range cfg.Nodes + cfg.Spares {
		spare := i >= cfg.Nodes
		l.state.Nodes = append(l.state.Nodes, Node{Name: fmt.Sprintf("n%d", i), IP: cfg.ip(i), Spare: spare, Joins: spare})
	}
	return l
}

// check validates the configuration and sets defaults.
func (c *Config) check() error {
	if c.Nodes == 0 {
		c.Nodes = c.Replicas
	}
	switch {
	case c.Replicas != 3 && c.Replicas != 5 && c.Replicas != 7:
		return fmt.Errorf("%w: %d replicas: choose 3, 5 or 7", ErrConfig, c.Replicas)
	case c.Nodes < c.Replicas || c.Nodes > maxNodes:
		return fmt.Errorf("%w: %d nodes for %d replicas: choose as many or more, up to %d", ErrConfig, c.Nodes, c.Replicas, maxNodes)
	case c.Spares < 0 || c.Nodes+c.Spares > maxNodes:
		return fmt.Errorf("%w: %d spare hosts: choose up to %d", ErrConfig, c.Spares, maxNodes-c.Nodes)
	case c.Shards < 1 || c.Shards > maxShards:
		return fmt.Errorf("%w: %d shards: choose 1 to %d", ErrConfig, c.Shards, maxShards)
	case c.Here && c.Loopback:
		return fmt.Errorf("%w: the clients of a loopback live where its nodes do", ErrConfig)
	case c.Here && alone() != nil:
		return fmt.Errorf("%w: %w", ErrConfig, alone())
	case c.Loopback && c.Network.String() != Plain.String():
		return fmt.Errorf("%w: a loopback has no network %s", ErrConfig, c.Network)
	}
	if err := c.Network.Set(c.Network.String()); err != nil {
		return fmt.Errorf("%w: %w", ErrConfig, err)
	}
	if c.Single {
		c.Replicas = 1
	}
	return nil
}

// claim creates the lab's directory, and so reserves its name.
func (l *Lab) claim() error {
	if err := os.MkdirAll(runDir, 0o700); err != nil {
		return err
	}
	if err := os.Mkdir(l.Dir(), 0o700); errors.Is(err, os.ErrExist) {
		return fmt.Errorf("%w: %s: take it down first, or choose another name", ErrExists, l.state.Config.Name)
	} else if err != nil {
		return err
	}
	return l.state.save()
}

func (l *Lab) make(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startTime)
	defer cancel()
	if err := l.state.wire(ctx); err != nil {
		return err
	}
	if err := l.writeKeys(); err != nil {
		return err
	}
	if err := l.copyProgram(); err != nil {
		return err
	}
	if err := l.state.mountBPF(); err != nil {
		return err
	}
	for _, i := range l.Members() {
		if err := l.writeConfig(i); err != nil {
			return err
		}
		if err := l.Start(i); err != nil {
			return err
		}
	}
	return l.Await(ctx)
}

// Open returns a lab that another process has made.
func Open(name string) (*Lab, error) {
	s, err := readState(name)
	if err != nil {
		return nil, err
	}
	return &Lab{state: s}, nil
}

// Dir has the lab's files: configurations, logs, keys.
func (l *Lab) Dir() string { return dirOf(l.state.Config.Name) }

// Replicas is the number of replicas of each shard.
func (l *Lab) Replicas() int { return l.state.Config.Replicas }

func (l *Lab) network() string {
	if l.state.Config.Loopback {
		return "loopback"
	}
	if n := l.state.Config.Network; n.String() != Plain.String() {
		return n.String()
	}
	return "namespaces"
}

// Shards is the number of shards.
func (l *Lab) Shards() int { return l.state.Config.Shards }

// Nodes returns the nodes and their current processes, and the spare hosts.
func (l *Lab) Nodes() []Node {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.state.Nodes)
}

// Servers returns the addresses for clients.
func (l *Lab) Servers() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	var all []string
	for _, n := range l.state.Nodes {
		if l.state.Named { // a node may join there later
			all = append(all, net.JoinHostPort(n.Name+domain, fmt.Sprint(port)))
		} else if !n.Spare {
			all = append(all, net.JoinHostPort(n.IP, fmt.Sprint(port)))
		}
	}
	return all
}

// KeyFile is the path of the clients' key. Kernel programs are used only in clusters with keys.
func (l *Lab) KeyFile() string { return filepath.Join(l.Dir(), "client-key") }

// ClientKey reads the clients' key.
func (l *Lab) ClientKey() ([]byte, error) {
	key, _, err := keyfile.ReadClientKeys(l.KeyFile())
	return key, err
}

func (l *Lab) writeKeys() error {
	k := keyfile.NewKeys()
	client := fmt.Sprintf("client: %x\n", k.Client)
	if err := os.WriteFile(l.KeyFile(), []byte(client), 0o600); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(l.Dir(), "keys"), fmt.Appendf(nil, "%sreplica: %x\n", client, k.Replica), 0o600)
}

// plainEnviron returns the environment without variables that configure nodes.
func plainEnviron() []string {
	return slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "ANODE_") })
}

// Command returns a command that runs in the clients' namespace, with the cluster's address and key
// in its environment.
func (l *Lab) Command(ctx context.Context, name string, args ...string) *exec.Cmd {
	l.mu.Lock()
	cmd := exec.CommandContext(ctx, "ip", append(l.execIn(Clients, name), args...)...)
	l.mu.Unlock()
	cmd.Env = append(plainEnviron(), "ANODE_SERVERS="+strings.Join(l.Servers(), ","), "ANODE_KEY_FILE="+l.KeyFile(),
		"PATH="+os.Getenv("PATH")+":"+l.Dir())
	return cmd
}

// Build builds the anode binary of this source tree. Its version is the commit, if there is a
// repository.
func Build(ctx context.Context, dir string, tags ...string) (program string, err error) {
	return launch.Build(ctx, "cmd/anode", dir, tags...)
}
