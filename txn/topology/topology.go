package topology

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"
)

const (
	// MaxReplicas bounds the members of a shard. The kernel programs unroll loops to this number.
	MaxReplicas = 9
	// maxPort is the highest port.
	maxPort = 65535
)

// Node is one server process. Port is its discovery endpoint, where clients ask for the topology.
// The following UDP ports belong to its replicas, one for each shard of the cluster.
type Node struct {
	Name string
	// Host is the address for other nodes and clients: an IP address, or a name to resolve.
	Host string
	// Port is the base port. The replica of shard g listens at Port + 1 + g.
	Port uint16
}

// replicaPort may return a number above maxPort. A valid topology has no such node.
func (n Node) replicaPort(g ID) int { return int(n.Port) + 1 + int(g) }

// ReplicaPort returns the port at which the node has its replica of a shard, if it has one.
func (n Node) ReplicaPort(g ID) uint16 { return uint16(n.replicaPort(g)) }

// Shard lists the names of the nodes that have the shard's replicas, in the order of their replica
// IDs. The first one leads view 0.
type Shard struct {
	Members []string
}

// Topology has the nodes of a cluster and the members of its shards. All nodes and clients have the
// same one.
type Topology struct {
	// Cluster identifies the cluster. Frames of other clusters are rejected.
	Cluster uint64
	Map     Map
	Nodes   []Node
	// Shards has each shard at the index that is its number.
	Groups []Shard
}

// ReplicaRef identifies one replica: its shard and its replica ID.
type ReplicaRef struct {
	Group   ID
	Replica uint16
}

// Node returns the node with that name.
func (t *Topology) Node(name string) (Node, bool) {
	i := slices.IndexFunc(t.Nodes, func(n Node) bool { return n.Name == name })
	if i < 0 {
		return Node{}, false
	}
	return t.Nodes[i], true
}

// ReplicasOn returns the replicas of the named node, in the order of their shards.
func (t *Topology) ReplicasOn(name string) []ReplicaRef {
	var refs []ReplicaRef
	for g, shard := range t.Groups {
		if r := slices.Index(shard.Members, name); r >= 0 {
			refs = append(refs, ReplicaRef{ID(g), uint16(r)})
		}
	}
	return refs
}

// Replicas returns the number of replicas of the shard, or 0 if there is no such shard.
func (t *Topology) Replicas(shard ID) int {
	if int64(shard) >= int64(len(t.Groups)) {
		return 0
	}
	return len(t.Groups[shard].Members)
}

// Endpoint returns the host and port at which a replica listens. ok is false if the topology has no
// such replica.
func (t *Topology) Endpoint(s ReplicaRef) (host string, port uint16, ok bool) {
	if int(s.Replica) >= t.Replicas(s.Group) {
		return "", 0, false
	}
	n, ok := t.Node(t.Groups[s.Group].Members[s.Replica])
	return n.Host, n.ReplicaPort(s.Group), ok
}

// Digest returns a digest of what all nodes must agree on: the shard of each key, and the members
// of each shard in their order. The addresses of nodes are not part of it. It is never 0.
func (t *Topology) Digest() uint64 {
	b := binary.LittleEndian.AppendUint64(nil, t.Map.Version)
	b = binary.LittleEndian.AppendUint32(b, t.Map.Shards)
	for _, g := range t.Groups {
		b = binary.LittleEndian.AppendUint32(b, uint32(len(g.Members)))
		for _, name := range g.Members {
			b = binary.LittleEndian.AppendUint32(b, uint32(len(name)))
			b = append(b, name...)
		}
	}
	return max(xxhash.Sum64(b), 1)
}

// Validate returns all mistakes of the topology as one joined error.
func (t *Topology) Validate() error {
	v := validator{t: t, nodes: map[string]Node{}}
	v.checkMap()
	v.checkNodes()
	for g := range t.Groups {
		v.checkShard(ID(g))
	}
	v.checkEndpoints()
	return errors.Join(v.mistakes...)
}

type validator struct {
	t        *Topology
	nodes    map[string]Node
	mistakes []error
}

func (v *validator) mistake(format string, args ...any) {
	v.mistakes = append(v.mistakes, fmt.Errorf("topology: "+format, args...))
}

func (v *validator) checkMap() {
	if v.t.Cluster == 0 {
		v.mistake("the cluster id is 0: choose any other number, the same on all nodes")
	}
	if v.t.Map.Version != MapVersion && v.t.Map.Version != ReshardedVersion {
		v.mistake("the map has version %d, and this program knows version %d: run the same version of anode everywhere", v.t.Map.Version, MapVersion)
	}
	if v.t.Map.Shards == 0 || v.t.Map.Shards > Slots {
		v.mistake("the map has %d shards: choose 1 to %d", v.t.Map.Shards, Slots)
	}
	if int64(v.t.Map.Shards) != int64(len(v.t.Groups)) {
		v.mistake("%d shards, but members for %d: list the members of every shard", v.t.Map.Shards, len(v.t.Groups))
	}
}

func (v *validator) checkNodes() {
	if len(v.t.Nodes) == 0 {
		v.mistake("no nodes: name at least one")
	}
	for i, n := range v.t.Nodes {
		if n.Name == "" {
			v.mistake("node number %d has no name", i+1)
			continue
		}
		if _, twice := v.nodes[n.Name]; twice {
			v.mistake("two nodes are named %q: rename one", n.Name)
			continue
		}
		v.nodes[n.Name] = n
		if n.Host == "" {
			v.mistake("node %q has no host: give the address that others dial", n.Name)
		}
		if n.Port == 0 {
			v.mistake("node %q has no base port", n.Name)
		}
	}
}

func (v *validator) checkShard(g ID) {
	members := v.t.Groups[g].Members
	switch n := len(members); {
	case n == 0 && g > 0 && v.t.Map.Version == ReshardedVersion: // it is removed
	case n == 0:
		v.mistake("shard %d has no replicas", g)
	case n%2 == 0:
		v.mistake("shard %d has %d replicas: use an odd number, because an even one survives no more failures", g, n)
	case n > MaxReplicas:
		v.mistake("shard %d has %d replicas, the limit is %d", g, n, MaxReplicas)
	}
	for i, name := range members {
		if _, ok := v.nodes[name]; !ok {
			v.mistake("shard %d is placed on %q, which is not a node of the cluster", g, name)
		} else if slices.Contains(members[:i], name) {
			v.mistake("shard %d is placed on node %q twice", g, name)
		}
	}
}

// checkEndpoints finds replicas with the same address. They occur if nodes share a host and their
// base ports are too close.
func (v *validator) checkEndpoints() {
	type endpoint struct {
		host string
		port int
	}
	taken := map[endpoint]string{}
	for _, n := range v.t.Nodes {
		base := endpoint{n.Host, int(n.Port)}
		if other, clash := taken[base]; clash && other != n.Name {
			v.mistake("nodes %q and %q both have their discovery endpoint at %s port %d: move their base ports apart", other, n.Name, n.Host, n.Port)
		}
		taken[base] = n.Name
	}
	for g, shard := range v.t.Groups {
		for _, name := range shard.Members {
			n, ok := v.nodes[name]
			if !ok {
				continue
			}
			port := n.replicaPort(ID(g))
			if port > maxPort {
				v.mistake("shard %d on node %q would listen at port %d, beyond %d: lower the base port", g, name, port, maxPort)
				continue
			}
			e := endpoint{n.Host, port}
			if other, clash := taken[e]; clash && other != name {
				v.mistake("nodes %q and %q both listen at %s port %d: move their base ports further apart", other, name, e.host, e.port)
			}
			taken[e] = name
		}
	}
}
