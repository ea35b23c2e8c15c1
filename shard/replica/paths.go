package replica

import (
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/transport/pathmtu"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/seal"
)

const (
	// pathsEvery is how often a replica looks at the paths to the other members.
	pathsEvery = 20 * wire.Millisecond
	// ethernetMTU is the usual MTU. Below it, batches have their usual size at most, which one
	// record of the offload holds.
	ethernetMTU = 1500
)

// watchPaths keeps the paths to the other members probed, and tells the engine what they carry.
func (r *Replica) watchPaths(now wire.Time) {
	if now < r.pathsAt {
		return
	}
	r.pathsAt = now.Add(pathsEvery)
	added := 0
	if r.cfg.Secrets.EncryptsForNodes() {
		added = seal.NodeOverhead
	}
	switch bytes := r.pathBytes(0); {
	case bytes >= r.cfg.DatagramBytes:
		r.engine.SetPathBytes(0)
	case bytes < ethernetMTU:
		r.engine.SetPathBytes(min(bytes, transport.LimitBytes) - added)
	default:
		r.engine.SetPathBytes(bytes - added)
	}
}

// commonPackets reports whether a datagram leaves for all other members in the same form: as one
// packet, or as one GSO batch. size bounds its packets.
func (r *Replica) commonPackets(bytes int) (size int, same bool) {
	if bytes <= pathmtu.Floor || bytes <= r.pathBytes(bytes) {
		return bytes, true
	}
	paths, same := r.conn.(interface {
		transport.PathFinder
		transport.GSOBatchFinder
	})
	size = r.pathBytes(0)
	for _, member := range r.others {
		same = same && paths.GSOBatches(member) && paths.PathTo(member, 0).Bytes == size
	}
	return size, same && bytes <= pathmtu.MaxGSOBatch
}

// pathBytes returns the size of the largest datagram that reaches all other members whole. sending
// is as in [transport.PathFinder].
func (r *Replica) pathBytes(sending int) int {
	least := transport.StreamedAbove(r.cfg.DatagramBytes)
	if paths, ok := r.conn.(transport.PathFinder); ok {
		for _, member := range r.others {
			least = min(least, paths.PathTo(member, sending).Bytes)
		}
	}
	return least
}
