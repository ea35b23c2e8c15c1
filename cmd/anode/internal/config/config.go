package config

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/anodekv/anode/internal/auth/keyfile"
	"github.com/anodekv/anode/internal/parse"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/offload"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/topology"
)

// File is the content of a configuration file. [settings] has the key and the meaning of each
// field.
type File struct {
	// The cluster and this node.
	Cluster          uint64
	Node, Zone       string
	Address          listener
	Nodes            []Node
	Join             addresses
	Shards, Replicas int
	Placement        [][]string

	// Data and memory.
	DataDir                   dataPath
	Durability                keyword
	LossWindow, StopWait      time.Duration
	MemoryLimit, WatchHistory size
	FeatureLevel              int

	// Security and endpoints.
	KeyFile, TLSCert, TLSKey filePath
	Encryption               wire.Encryption
	Admin, Redis             listener
	AdminPprof               bool

	// Replication and transactions.
	Commit                     keyword
	Heartbeat, Election, Lease time.Duration
	Drift                      ppm
	RecoverAfter, Session      time.Duration
	Window, BatchCommands      int
	BatchBytes, DatagramBytes  byteCount

	// Kernel offloads.
	Offload   onOff
	NativeXDP bool
	BPFDir    filePath

	// stored is the layout in the data directory, if a shard has served there.
	stored *metadata.Metadata
	// provisional: Encryption is that of a new cluster, and an older one may have another mode.
	// inherited: Encryption is off because the running nodes have chosen that.
	provisional, inherited bool
}

// Node is one node of the file.
type Node struct {
	Name string `key:"name"`
	Host string `key:"host"`
	Port int    `key:"port"`
}

// Settings is the configuration of a node.
type Settings struct {
	Server server.Config
	Redis  Redis
	// Warnings name what the operator should mend. The node can run nevertheless.
	Warnings []string
	// Recalled are the settings that were left out, and that the data directory has kept.
	Recalled []string

	file  File
	unset []string // the keys of the settings that are left out
	mark  string   // see [markToCreate]
}

// LoadNode reads the configuration file of a node. Environment variables override the file:
// ANODE_DATA_DIR overrides data-dir. Flags override both. All mistakes are reported at once.
func LoadNode(path string, flags map[string]string) (Settings, error) {
	if path == "" {
		return Settings{}, errors.New("the name of the configuration file is empty")
	}
	return LoadServe(path, flags)
}

// LoadServe is [LoadNode] for a node that may have no file. Then it joins a cluster, or is one of
// its own.
func LoadServe(path string, flags map[string]string) (Settings, error) {
	keys := settingKeys()
	s, err := newSource(path, flags, keys)
	if err != nil {
		return Settings{}, err
	}
	f := s.readSettings()
	s.checkVariables(keys)
	f.matchNode()
	f.complete(path == "")
	unset, recalled := slices.DeleteFunc(slices.Clone(keys), s.isSet), s.recall(&f)
	if slices.Contains(unset, "encryption") {
		f.defaultEncryption()
	}
	unread := len(s.mistakes)
	c, err := f.server(&s.findings)
	s.join(err)
	c.LoopbackOnly = f.KeyFile == "" && slices.Contains(unset, "encryption")
	c.Founded = founded(path)
	redis := f.redis(&s.findings)
	f.checkNames(&s.findings)
	f.checkHosts(&s.findings)
	f.checkPorts(&s.findings, &c, redis.Listen)
	s.forgetEchoes(unread)
	if err := s.err(); err != nil {
		if err = fmt.Errorf("%s%s: %w", strings.TrimSpace("config "+path), fromEnvironment(flags), err); recalled != nil {
			err = fmt.Errorf("%w\nHint: these settings are left out, and %s has kept them: %s; set them, or delete their files there",
				err, f.DataDir, strings.Join(recalled, ", "))
		}
		return Settings{}, err
	}
	return Settings{c, redis, s.warnings, recalled, f, unset, markToCreate(path)}, nil
}

// matchNode removes spaces and quotes around the name of this node, unless they are part of it.
func (f *File) matchNode() {
	if !slices.Contains(f.names(), f.Node) {
		f.Node = parse.Word(f.Node)
	}
}

// fromEnvironment names the variables that override the file, because a mistake can be in one of
// them.
func fromEnvironment(flags map[string]string) string {
	var names []string
	for _, key := range settingKeys() {
		name := variableOf(key)
		if _, flag := flags[key]; !flag && variable(name) != nil {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	slices.Sort(names)
	return " with " + strings.Join(names, ", ") + " from the environment"
}

// server returns the configuration of the node, or all mistakes of the file.
func (f *File) server(found *findings) (server.Config, error) {
	m := f.check()
	c := server.Config{
		Topology: f.topology(&m, found), Name: f.Node, DataDir: string(f.DataDir), LossWindow: f.LossWindow, DatagramBytes: int(f.DatagramBytes),
		Timing: paxos.DefaultTiming(), Limits: paxos.DefaultLimits(), RecoverAfter: f.RecoverAfter, SessionTimeout: f.Session,
		WatchHistory: int64(f.WatchHistory),
		MemoryLimit:  int64(f.MemoryLimit), StopWait: f.StopWait, FeatureLevel: wire.Level(f.FeatureLevel), Admin: f.admin(),
		BPFDir: string(f.BPFDir), NativeXDP: f.NativeXDP, FastCommits: f.Commit == admin.CommitTapir,
		Zone: f.Zone, BootstrapWait: bootstrapWait, Encryption: f.Encryption, Provisional: f.provisional,
		PlacesFirstLeaders: len(f.Placement) == 0,
	}
	c.Address, c.Join = f.addresses(&m)
	c.Timing.Heartbeat, c.Timing.Election = wire.Duration(f.Heartbeat), wire.Duration(f.Election)
	c.Timing.Lease, c.Timing.DriftPPM = wire.Duration(f.Lease), int(f.Drift)
	c.Limits.BatchBytes, c.Limits.BatchCommands, c.Limits.Window = int(f.BatchBytes), f.BatchCommands, f.Window
	var err error
	c.Offload, err = offload.ParseMode(string(f.Offload))
	m.join(err)
	c.Durability, err = server.ParseDurability(string(f.Durability))
	m.join(err)
	if f.KeyFile != "" {
		keys, err := keyfile.ReadKeys(string(f.KeyFile))
		if c.Keys = keys.Wire(); err != nil {
			m.join(f.explainKeyFile(err))
		} else if c.Keys.Replica.Zero() {
			m.add("key file %s has no replica key: nodes need both keys", f.KeyFile)
		}
		if warning := keys.PasswordWarning(); warning != "" {
			found.warn("key file %s: %s", f.KeyFile, warning)
		}
	} else if f.Encryption != wire.EncryptionOff {
		m.add("key-file is not set, and encryption is %v, which needs keys: name a file from 'anode config keys', or write encryption: off", f.Encryption)
	}
	return c, m.err()
}

// topology returns the nodes and shards of the cluster. It has only the nodes if this node
// bootstraps no cluster with them.
func (f *File) topology(m *mistakes, found *findings) topology.Topology {
	if f.joins() {
		return f.withoutLayout()
	}
	if f.stored == nil {
		return f.layout(m)
	}
	var wrong mistakes
	f.checkLayout(&wrong)
	if t := f.layout(&wrong); len(wrong) == 0 {
		return t
	}
	found.warn("no cluster could be founded with this file (%v); this node goes on with the one in its data directory; "+
		"to start it with an empty one, set join", wrong[0])
	return f.withoutLayout()
}

// layout returns the topology with which the cluster is bootstrapped.
func (f *File) layout(m *mistakes) topology.Topology {
	t := f.withoutLayout()
	t.Map = topology.NewMap(uint32(f.shards()))
	switch {
	case len(*m) > 0:
		return t // the mistakes have been reported
	case len(f.Placement) > 0:
		for _, members := range f.Placement {
			t.Groups = append(t.Groups, topology.Shard{Members: members})
		}
	default:
		t.Groups = topology.Place(t.Nodes, f.shards(), f.Replicas)
	}
	m.join(t.Validate())
	if n := len(txn.TopologyReplyBody.Append(nil, &txn.TopologyReply{Topology: t})); n > wire.MaxBody {
		m.add("the list of nodes and shards takes %d bytes, and a node can send %d: use fewer shards or shorter names", n, wire.MaxBody)
	}
	return t
}

// shards returns the number of shards.
func (f *File) shards() int {
	return cmp.Or(f.Shards, len(f.Placement), 1)
}
