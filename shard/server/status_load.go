package server

import (
	"cmp"
	"maps"
	"slices"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/status"
	"github.com/anodekv/anode/txn/usage"
)

// maxLoadRows bounds the busy keys in the status of a node, and its clients for each figure.
const maxLoadRows = 12

// maxBusyKeyBytes is how much of a busy key the status has.
const maxBusyKeyBytes = 128

// shardLoad is the load of one replica.
type shardLoad struct {
	shard uint32
	usage.Report
}

func (s *shardLoad) perSecond(n uint64) uint64 {
	return uint64(float64(n) * float64(wire.Second) / float64(s.For))
}

// busyKeys returns the busiest keys that a user may read.
func busyKeys(loads []shardLoad, viewer *perm.Record) (all []status.BusyKey) {
	for _, s := range loads {
		for _, k := range s.Keys {
			if key := []byte(k.Key); viewer.MayRead(key) {
				all = append(all, status.BusyKey{Key: key[:min(len(key), maxBusyKeyBytes)], Shard: s.shard, PerSecond: s.perSecond(k.Uses)})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b status.BusyKey) int { return cmp.Compare(b.PerSecond, a.PerSecond) })
	return all[:min(len(all), maxLoadRows)]
}

// busyClients returns the clients that make the most load. Only an admin learns of other users.
func busyClients(loads []shardLoad, users perm.Table, viewer *perm.Record) []status.Client {
	all, rest := clientSums{}, clientSums{}
	for _, s := range loads {
		for c, l := range s.Clients {
			row := status.Client{User: c.User.String(), Requests: s.perSecond(l.Calls), Bytes: s.perSecond(l.Bytes), Waited: wire.Duration(s.perSecond(uint64(l.Waited)))}
			if user := users.Get(c.User); user != nil {
				row.User = user.Name
			}
			if c.Host.IsValid() {
				row.Host = c.Host.String()
			}
			if viewer.IsAdmin() || viewer.Valid() && viewer.Name == row.User {
				all.add(row)
			}
		}
	}
	largest, others := all.split()
	for _, row := range others { // a user with many hosts may have no large one
		row.Host = ""
		rest.add(row)
	}
	others, _ = rest.split()
	return slices.Concat(largest, others)
}

// clientSums adds up rows by user and host.
type clientSums map[[2]string]status.Client

func (all clientSums) add(c status.Client) {
	sum := all[[2]string{c.User, c.Host}]
	c.Requests, c.Bytes, c.Waited = c.Requests+sum.Requests, c.Bytes+sum.Bytes, c.Waited+sum.Waited
	all[[2]string{c.User, c.Host}] = c
}

// split returns the rows that are among the largest by some figure, and the others.
func (all clientSums) split() (largest, others []status.Client) {
	others = slices.Collect(maps.Values(all))
	for _, before := range []func(a, b status.Client) int{
		func(a, b status.Client) int { return cmp.Compare(b.Requests, a.Requests) },
		func(a, b status.Client) int { return cmp.Compare(b.Bytes, a.Bytes) },
		func(a, b status.Client) int { return cmp.Compare(b.Waited, a.Waited) },
	} {
		slices.SortFunc(others, before)
		n := min(len(others), maxLoadRows)
		largest, others = append(largest, others[:n]...), others[n:]
	}
	return largest, others
}
