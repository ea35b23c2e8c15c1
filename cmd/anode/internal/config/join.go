package config

import (
	"cmp"
	"path/filepath"
	"slices"
	"time"

	"github.com/anodekv/anode/internal/auth/keyfile"
	"github.com/anodekv/anode/internal/parse"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/topology"
)

// bootstrapWait is four times the pause between the calls of nodes that have joined.
const bootstrapWait = 200 * time.Millisecond

// Settings of a node without a file.
const (
	plainName    = "n1"
	plainDataDir = "anode-data"
	plainShards  = 4
)

// readStored returns the metadata file of a node that has taken its name. If the file cannot be
// read, the node says so when it starts.
func readStored(dataDir string) (metadata.File, bool) {
	if dataDir == "" {
		return metadata.File{}, false
	}
	b, err := parse.ReadFile(filepath.Join(dataDir, metadata.FileName), metadata.MaxFileBytes)
	if err != nil {
		return metadata.File{}, false
	}
	file, err := metadata.Decode(b)
	return file, err == nil && file.Name != "" && file.Metadata.Complete()
}

// complete looks into the data directory, and fills in the settings of a node without a file.
func (f *File) complete(plain bool) {
	if plain {
		f.DataDir = cmp.Or(f.DataDir, plainDataDir)
	}
	file, found := readStored(string(f.DataDir))
	// The data directory of another node must not make a wrong name in a file look right.
	if found && (plain || file.Name == f.Node) && (file.Metadata.Served() || len(f.Nodes) == 0) {
		f.stored = &file.Metadata
	}
	switch {
	case !plain:
	case found:
		f.Node = cmp.Or(f.Node, file.Name)
	case len(f.Join) == 0:
		at, err := parse.HostPort(cmp.Or(string(f.Address), keyfile.DefaultServer), "")
		if err != nil { // it is reported as a mistake of address
			at, _ = parse.HostPort(keyfile.DefaultServer, "")
		}
		f.Node, f.Cluster, f.Shards, f.Replicas = cmp.Or(f.Node, plainName), cmp.Or(f.Cluster, 1), cmp.Or(f.Shards, plainShards), 1
		f.Nodes = []Node{{f.Node, at.Host, int(at.Port)}}
	}
}

// joins reports whether the node has its layout from a cluster, and not from the file.
func (f *File) joins() bool {
	if slices.Contains(f.names(), f.Node) {
		return len(f.Join) > 0 && !f.upgrades()
	}
	return len(f.Join) > 0 || f.stored != nil || f.Address != "" && len(f.Nodes) > 0
}

// upgrades reports whether the data directory has promises, and no layout. An earlier version has
// written them, and only the file says whose they are.
func (f *File) upgrades() bool {
	shards, _ := storedShards(string(f.DataDir)) // a directory that cannot be read is reported later
	_, found := readStored(string(f.DataDir))
	return !found && len(shards) > 0
}

// withoutLayout returns a topology that only says whom to ask, and what the file expects.
func (f *File) withoutLayout() topology.Topology {
	t := topology.Topology{Cluster: f.Cluster}
	if f.Shards > 0 && f.Shards <= MaxShards {
		t.Map = topology.NewMap(uint32(f.Shards))
	}
	for _, n := range f.Nodes {
		t.Nodes = append(t.Nodes, topology.Node{Name: n.Name, Host: n.Host, Port: uint16(n.Port)})
	}
	return t
}

// addresses reads address and join.
func (f *File) addresses(m *mistakes) (own string, join []string) {
	read := func(key, text string) string {
		a, err := parse.HostPort(text, "")
		if err == nil && a.Host != "" {
			_, err = nodeHost(a.Host)
		}
		switch {
		case err != nil || a.Port == 0 || a.Host == "":
			m.add("%s is %q: write host:port, as in 10.0.0.1:7000%s", key, text, cause(err))
		case a.Host == "0.0.0.0" || a.Host == "::":
			m.add("%s is %q: write the address at which the other nodes reach the node", key, text)
		}
		return a.String()
	}
	if f.Address != "" {
		own = read("address", string(f.Address))
	}
	for _, text := range f.Join {
		join = append(join, read("join", text))
	}
	return own, join
}

// Present returns the layout with which a node would start now: that in its data directory if it
// has one, with its configured address. Nodes without an address are left out.
func Present(c *server.Config) topology.Topology {
	top := c.Topology
	self, known := top.Node(c.Name)
	if file, found := readStored(c.DataDir); found && file.Name == c.Name && file.Metadata.Served() {
		top = file.Metadata.Topology()
		top.Nodes = slices.DeleteFunc(top.Nodes, func(n topology.Node) bool {
			entry, _ := file.Metadata.Node(n.Name)
			return entry.Displaced
		})
	}
	if a, err := parse.HostPort(c.Address, ""); err == nil {
		self, known = topology.Node{Name: c.Name, Host: a.Host, Port: a.Port}, true
	}
	if known {
		others := slices.DeleteFunc(slices.Clone(top.Nodes), func(n topology.Node) bool { return n.Name == c.Name })
		at := slices.IndexFunc(top.Nodes, func(n topology.Node) bool { return n.Name == c.Name })
		top.Nodes = slices.Insert(others, max(at, 0), self)
	}
	return top
}
