package status

import (
	"errors"
	"fmt"
	"slices"

	"github.com/anodekv/anode/internal/wire"
)

const (
	// MaxParts bounds the parts of an answer. They are sent at once, and must fit into the buffer
	// of the client's socket.
	MaxParts = 64
	// partOverhead is more than a part's encoding takes without its bytes.
	partOverhead = 16
)

// Request asks a node for its status.
type Request struct{}

// Reply is one part of the answer. If Parts is 0, the client has asked too often, and should ask
// again later.
type Reply struct {
	Part, Parts uint16
	Bytes       []byte
}

// Message bodies.
var (
	RequestBody = wire.Define[Request](wire.KindStatus)
	ReplyBody   = wire.Define[Reply](wire.KindStatusReply)
)

// Split encodes the status in replies whose bodies have at most limit bytes. If it takes more than
// [MaxParts] of them, the last replicas are left out.
func Split(n *Node, limit int) []Reply {
	size := limit - partOverhead
	all := wire.AppendValue(nil, n)
	for short := *n; len(all) > MaxParts*size && len(short.Replicas) > 0; {
		short.Replicas = short.Replicas[:len(short.Replicas)/2]
		all = wire.AppendValue(nil, &short)
	}
	parts := make([]Reply, (len(all)+size-1)/size)
	for i := range parts {
		parts[i] = Reply{Part: uint16(i), Parts: uint16(len(parts)),
			Bytes: all[i*size : min((i+1)*size, len(all))]}
	}
	return parts
}

// Collector collects the parts of one answer.
type Collector struct {
	parts   [][]byte
	missing int
}

var errParts = errors.New("status: the parts do not fit together")

// Add adds a part. It returns the status when all parts have arrived, and nil before. Parts may
// come in any order, and more than once.
func (c *Collector) Add(r *Reply) (*Node, error) {
	if c.parts == nil && r.Parts > 0 && r.Parts <= MaxParts {
		c.parts, c.missing = make([][]byte, r.Parts), int(r.Parts)
	}
	if int(r.Parts) != len(c.parts) || int(r.Part) >= len(c.parts) {
		return nil, fmt.Errorf("%w: part %d of %d", errParts, r.Part, r.Parts)
	}
	if c.parts[r.Part] != nil {
		return nil, nil
	}
	c.parts[r.Part] = append([]byte{}, r.Bytes...)
	if c.missing--; c.missing > 0 {
		return nil, nil
	}
	n := new(Node)
	return n, wire.DecodeValue(slices.Concat(c.parts...), n)
}
