// Package metadata holds the cluster metadata: the entries that the nodes of a cluster tell each
// other. Of two versions of an entry the higher one wins, so nodes agree in whatever order they
// hear of them. The package does no I/O.
//
// The types are encoded as arrays, on disk and in frames. New fields go at the end.
//
// Of two data directories that have taken a name without hearing of each other, the one with the
// lower ID counts as replaced, even if the other is gone: its replicas have to start again, with
// new incarnations.
package metadata

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/topology"
)

// Metadata is the set of entries about one bootstrap of a cluster. The lists inside of an entry
// never change, so copies share them.
type Metadata struct {
	// Bootstrap is the bootstrap number, or 0 if it is not known.
	Bootstrap uint64
	// Layout is the digest of the layout with which the cluster was bootstrapped. It stays when
	// members change.
	Layout uint64
	// BootstrapNodes are the IDs of the data directories with which the cluster was bootstrapped,
	// in ascending order. Any other data directory replaces a lost one, or has joined.
	BootstrapNodes []uint64
	// Shards are in ascending order of ID. Metadata that is [Metadata.Complete] has all.
	Shards []Shard
	// Cluster and Map are those of the bootstrap. Old files lack them, and all that follows.
	Cluster uint64
	Map     topology.Map
	// Nodes are in ascending order of name. Removed ones stay.
	Nodes []Node
	Plan  Plan
	// Slots has the shards whose slots have changed, and Added those that came after the bootstrap.
	Slots slots.Entries
	Added []Addition
	// SlotsPlanned: a plan has named slots, so they may have moved even if no entry says so.
	SlotsPlanned bool
}

// New returns the metadata of a cluster that is bootstrapped with a topology. It has no bootstrap
// number yet, and no name is taken.
func New(top *topology.Topology) Metadata {
	d := Metadata{Layout: top.Digest(), Cluster: top.Cluster, Map: top.Map}
	for g, shard := range top.Groups {
		d.Shards = append(d.Shards, Shard{ID: wire.ShardID(g), Members: slices.Clone(shard.Members)})
	}
	for _, n := range top.Nodes {
		d.AddNode(Node{Name: n.Name, Host: n.Host, Port: n.Port})
	}
	return d
}

// Complete reports whether the metadata describes a cluster. That of an old file does not.
func (d *Metadata) Complete() bool {
	if d.Cluster == 0 || d.Map.Shards == 0 || int64(len(d.Shards)) != int64(d.Map.Shards)+int64(len(d.Added)) {
		return false
	}
	for g, s := range d.Shards {
		if int64(s.ID) != int64(g) || len(s.Members) == 0 {
			return false
		}
	}
	return true
}

// Clone returns a copy that does not change with d.
func (d *Metadata) Clone() Metadata {
	c := *d
	c.BootstrapNodes, c.Shards, c.Nodes = slices.Clone(d.BootstrapNodes), slices.Clone(d.Shards), slices.Clone(d.Nodes)
	return c
}

// Topology returns the present layout. A removed node is part of it only while it is a member.
func (d *Metadata) Topology() topology.Topology {
	top := topology.Topology{Cluster: d.Cluster, Map: d.Map}
	if d.Resharded() {
		top.Map = topology.Map{Version: topology.ReshardedVersion, Shards: uint32(len(d.Shards))}
	}
	for _, s := range d.Shards {
		if d.Slots.Removed(s.ID) {
			s.Members = nil
		}
		top.Groups = append(top.Groups, topology.Shard{Members: s.Members})
	}
	for _, n := range d.Nodes {
		if n.Removed && len(top.ReplicasOn(n.Name)) == 0 {
			continue
		}
		if n.IP.IsValid() && slices.ContainsFunc(d.Nodes, func(o Node) bool {
			return o.Name != n.Name && !o.Removed && o.Host == n.Host && o.IP != n.IP && o.Port == n.Port
		}) {
			n.Host = n.IP.String() // the name of the host has gone from one machine to another
		}
		top.Nodes = append(top.Nodes, n.Node())
	}
	return top
}

// BootstrapNode reports whether the cluster was bootstrapped with a data directory.
func (d *Metadata) BootstrapNode(disk uint64) bool {
	_, found := slices.BinarySearch(d.BootstrapNodes, disk)
	return found
}

// AddBootstrapNode adds a bootstrap node, and reports whether it is news. 0 is no data directory.
func (d *Metadata) AddBootstrapNode(disk uint64) bool {
	i, found := slices.BinarySearch(d.BootstrapNodes, disk)
	if found || disk == 0 {
		return false
	}
	d.BootstrapNodes = slices.Insert(d.BootstrapNodes, i, disk)
	return true
}

// Merge adds the entries of other metadata, and reports whether any is news. It ignores the
// metadata of another bootstrap, and all but the bootstrap nodes of another layout.
func (d *Metadata) Merge(other *Metadata) (news bool) {
	if other.Bootstrap != d.Bootstrap || d.Bootstrap == 0 {
		return false
	}
	for _, disk := range other.BootstrapNodes {
		news = d.AddBootstrapNode(disk) || news
	}
	if other.Layout != d.Layout {
		return news
	}
	for _, n := range other.Nodes {
		news = d.AddNode(n) || news
	}
	for _, a := range other.Added {
		news = d.AddAddition(a) || d.settleAddition(a) || news
	}
	news = d.AddSlots(other.Slots...) || other.SlotsPlanned && !d.SlotsPlanned || news
	d.SlotsPlanned = d.SlotsPlanned || other.SlotsPlanned
	complete := d.Complete()
	for _, s := range other.Shards {
		if !complete || int64(s.ID) < int64(len(d.Shards)) { // no shard comes without its addition
			news = d.AddShard(s) || news
		}
	}
	return d.AddPlan(other.Plan) || news
}

// Supersedes reports whether an empty data directory takes d in place of the metadata that it has
// made from its configuration: d has another layout, in which a shard has served.
//
// A bootstrap node keeps its own. A shard of one replica serves at once, so the file of a single
// node could otherwise prevail over all others.
func (d *Metadata) Supersedes(configured *Metadata, disk uint64) bool {
	return d.Bootstrap == configured.Bootstrap && d.Layout != configured.Layout && d.Complete() && d.Served() && !d.BootstrapNode(disk)
}

// Digest is the same for metadata with the same entries. It is never 0. Until a plan names slots,
// it leaves their fields out. Nodes of all versions must compute the same digest.
func (d *Metadata) Digest() uint64 {
	if p := &d.Plan; !d.SlotsPlanned && !d.Resharded() && len(p.Slots) == 0 {
		return max(1, xxhash.Sum64(fmt.Appendf(nil, "{%v %v %v %v %v %v %v {%v %v %v %v}}",
			d.Bootstrap, d.Layout, d.BootstrapNodes, d.Shards, d.Cluster, d.Map, d.Nodes, p.Counter, p.ID, p.Members, p.Drained)))
	}
	return max(1, xxhash.Sum64(fmt.Appendf(nil, "%v", *d))) // an encoding would tell nil from empty
}

// FileName is the name of the file in a data directory.
const FileName = "directory"

// MaxFileBytes is far more than that file takes in the largest cluster.
const MaxFileBytes = 16 << 20

// File is what a node stores.
type File struct {
	// Disk is the ID of the node's data directory, a random number.
	Disk     uint64
	Metadata Metadata
	// Name is the name that the data directory has taken, if any. Old files lack it.
	Name string
}

// The file begins with magic, which ends in the version of the layout, and a checksum of the rest.
const (
	magic    = "anodedr1"
	headSize = len(magic) + 8
)

// Encode returns the content of the file.
func (f *File) Encode() []byte {
	body := wire.AppendValue(nil, f)
	return append(binary.LittleEndian.AppendUint64([]byte(magic), xxhash.Sum64(body)), body...)
}

// Decode is the inverse of [File.Encode].
func Decode(b []byte) (File, error) {
	if len(b) < headSize || !bytes.HasPrefix(b, []byte(magic)) || binary.LittleEndian.Uint64(b[len(magic):]) != xxhash.Sum64(b[headSize:]) {
		return File{}, errors.New("the file is damaged")
	}
	var f File
	if err := wire.DecodeValue(b[headSize:], &f); err != nil {
		return File{}, err
	}
	return f, nil
}
