package config

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/anodekv/anode/internal/access"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/shard"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/offload"
	"github.com/anodekv/anode/shard/server"
)

// File is the content of a configuration file.
type File struct {
	// Cluster identifies the cluster: any number but 0, the same on all nodes.
	Cluster uint64 `mapstructure:"cluster"`
	// Node is the name of this node among Nodes.
	Node    string `mapstructure:"node"`
	DataDir string `mapstructure:"data-dir"`
	// Durability is memory, async or sync.
	Durability string `mapstructure:"durability"`
	// LossWindow is how much a loss of power may cost with async.
	LossWindow time.Duration `mapstructure:"loss-window"`
	// Commit is tapir or log.
	Commit string `mapstructure:"commit"`
	// KeyFile has the keys of the cluster. Without it, the node serves everybody who reaches it.
	KeyFile string `mapstructure:"key-file"`
	// Shards is the number of shards. 0 stands for the length of Groups, or 1.
	Shards   int    `mapstructure:"shards"`
	Replicas int    `mapstructure:"replicas"`
	Nodes    []Node `mapstructure:"nodes"`
	// Groups are the names of the members of each shard, the first leader first. By default, the
	// shards are spread over the nodes.
	Groups    [][]string    `mapstructure:"placement"`
	Heartbeat time.Duration `mapstructure:"heartbeat"`
	Election  time.Duration `mapstructure:"election-timeout"`
	// Lease is the length of leader leases, or 0. Drift is by how much two clocks may drift apart.
	Lease        time.Duration `mapstructure:"lease"`
	Drift        ppm           `mapstructure:"clock-drift"`
	RecoverAfter time.Duration `mapstructure:"transaction-timeout"`
	Session      time.Duration `mapstructure:"session-timeout"`
	BatchBytes   int           `mapstructure:"batch-bytes"`
	// BatchCommands limits the number of commands in a log entry; 0 is no limit.
	BatchCommands int `mapstructure:"batch-commands"`
	Window        int `mapstructure:"window"`
	DatagramBytes int `mapstructure:"datagram-bytes"`
	// StopWait limits how long a node waits before it stops, if a shard would lose its data by the
	// stop.
	StopWait time.Duration `mapstructure:"stop-wait"`
	// MemoryLimit is how much memory the node may take; 0 stands for the limits of the system.
	MemoryLimit size `mapstructure:"memory-limit"`
	// WatchHistory is how much of its latest changes each shard keeps for watches.
	WatchHistory size `mapstructure:"watch-history"`
	// FeatureLevel is the newest feature level for the shards; 0 is the newest that is known.
	FeatureLevel int `mapstructure:"feature-level"`
	// Offload is auto, on or off.
	Offload string `mapstructure:"offload"`
	// BPFDir is a directory in a BPF file system.
	BPFDir string `mapstructure:"bpf-dir"`
	// Admin is the address of the admin endpoint, or "off". AdminPprof adds profiles.
	Admin      string `mapstructure:"admin"`
	AdminPprof bool   `mapstructure:"admin-pprof"`
	// Redis is the address at which the node serves the Redis protocol, or "off".
	Redis string `mapstructure:"redis"`
}

// Node is one node of the file.
type Node struct {
	Name string `mapstructure:"name"`
	Host string `mapstructure:"host"`
	Port int    `mapstructure:"port"`
}

// defaults returns all keys of a file and their default values.
func defaults() map[string]any {
	timing, limits := paxos.DefaultTiming(), paxos.DefaultLimits()
	return map[string]any{
		"cluster": 0, "node": "", "data-dir": "", "durability": server.Async.String(), "loss-window": server.DefaultLossWindow, "commit": admin.CommitTapir, "key-file": "", "shards": 0, "replicas": 3, "nodes": nil, "placement": nil,
		"heartbeat": time.Duration(timing.Heartbeat), "election-timeout": time.Duration(timing.Election),
		"lease": time.Duration(timing.Lease), "clock-drift": ppm(timing.DriftPPM),
		"transaction-timeout": time.Duration(0), "session-timeout": time.Duration(0),
		"batch-bytes": 0, "batch-commands": 0, "window": limits.Window, "datagram-bytes": 0, "memory-limit": size(0), "feature-level": 0,
		"admin": admin.DefaultAddr, "admin-pprof": false, "stop-wait": defaultStopWait, "offload": offload.Auto.String(),
		"bpf-dir": "/sys/fs/bpf/anode", "redis": RedisOff, "watch-history": size(16 << 20),
	}
}

// Load reads the configuration file of a node. Environment variables override the file:
// ANODE_DATA_DIR overrides data-dir. Flags override both. Unknown keys in the file are mistakes.
// Unknown variables are not, because container runtimes set some. All mistakes are reported at
// once.
func Load(path string, flags map[string]string) (server.Config, error) {
	c, _, err := LoadWithRedis(path, flags)
	return c, err
}

// LoadWithRedis is [Load], and also returns the node's Redis server.
func LoadWithRedis(path string, flags map[string]string) (server.Config, Redis, error) {
	v := newViper(defaults())
	v.SetConfigFile(path)
	if err := v.ReadInConfig(); err != nil {
		return server.Config{}, Redis{}, fmt.Errorf("config %s: %w", path, err)
	}
	for key, value := range flags {
		v.Set(key, value)
	}
	var f File
	var m mistakes
	m.join(decode(v, slices.Sorted(maps.Keys(defaults())), &f))
	unread := len(m)
	c, err := f.Server()
	m.join(err)
	redis := f.redis(&m)
	m.forgetEchoes(unread)
	if err := m.err(); err != nil {
		return server.Config{}, Redis{}, fmt.Errorf("config %s%s: %w", path, fromEnvironment(flags), err)
	}
	return c, redis, nil
}

// fromEnvironment names the variables that override the file, because a mistake can be in one of
// them.
func fromEnvironment(flags map[string]string) string {
	var names []string
	for key := range defaults() {
		name := "ANODE_" + strings.ToUpper(strings.ReplaceAll(key, "-", "_"))
		if _, flag := flags[key]; !flag && os.Getenv(name) != "" {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	slices.Sort(names)
	return " with " + strings.Join(names, ", ") + " from the environment"
}

// Server returns the configuration of the node, or all mistakes of the file.
func (f *File) Server() (server.Config, error) {
	m := f.check()
	c := server.Config{
		Topology: f.topology(&m), Name: f.Node, DataDir: f.DataDir, LossWindow: f.LossWindow, DatagramBytes: f.DatagramBytes,
		Timing: paxos.DefaultTiming(), Limits: paxos.DefaultLimits(), RecoverAfter: f.RecoverAfter, SessionTimeout: f.Session,
		WatchHistory: int64(f.WatchHistory),
		MemoryLimit:  int64(f.MemoryLimit), StopWait: f.StopWait, FeatureLevel: wire.Level(f.FeatureLevel), Admin: f.admin(),
		BPFDir: f.BPFDir, EarlyCommits: f.Commit == admin.CommitTapir,
	}
	c.Timing.Heartbeat, c.Timing.Election = wire.Duration(f.Heartbeat), wire.Duration(f.Election)
	c.Timing.Lease, c.Timing.DriftPPM = wire.Duration(f.Lease), int(f.Drift)
	c.Limits.BatchBytes, c.Limits.BatchCommands, c.Limits.Window = f.BatchBytes, f.BatchCommands, f.Window
	var err error
	if c.Offload, err = offload.ParseMode(f.Offload); err != nil {
		m.join(err)
	}
	if c.Durability, err = server.ParseDurability(f.Durability); err != nil {
		m.join(err)
	}
	if f.KeyFile != "" {
		keys, err := access.ReadKeys(f.KeyFile)
		if c.Keys = keys.Wire(); err != nil {
			m.join(err)
		} else if c.Keys.Replica.Zero() {
			m.add("key file %s has no replica key: nodes need both keys", f.KeyFile)
		}
	}
	return c, m.err()
}

// topology returns the nodes and shards of the cluster.
func (f *File) topology(m *mistakes) shard.Topology {
	t := shard.Topology{Cluster: f.Cluster, Map: shard.NewMap(uint32(f.shards()))}
	for _, n := range f.Nodes {
		t.Nodes = append(t.Nodes, shard.Node{Name: n.Name, Host: n.Host, Port: uint16(n.Port)})
	}
	switch {
	case len(*m) > 0:
		return t // the mistakes have been reported
	case len(f.Groups) > 0:
		for _, members := range f.Groups {
			t.Groups = append(t.Groups, shard.Group{Members: members})
		}
	default:
		t.Groups = shard.Place(t.Nodes, f.shards(), f.Replicas)
	}
	m.join(t.Validate())
	return t
}

// shards returns the number of shards.
func (f *File) shards() int {
	if f.Shards == 0 {
		return max(1, len(f.Groups))
	}
	return f.Shards
}
