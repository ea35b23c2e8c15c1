package admin

import (
	"context"
	"errors"
	"time"

	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/topology"
)

// Node is what the endpoint needs of a node. Any goroutine may call it.
type Node interface {
	// Describe asks all replicas for their state. One that does not answer in time is described by
	// its error.
	Describe(ctx context.Context) NodeStatus
	// Problems returns all problems of the node, the worst first.
	Problems(ctx context.Context) []Problem

	// SetOffloads sets the offloads of a shard's replica, or of all replicas if id is nil.
	SetOffloads(ctx context.Context, id *topology.ID, wanted replica.Offloads) error
	// DropOffloads switches some offloads off, and leaves the other offloads as they are.
	DropOffloads(ctx context.Context, id *topology.ID, these replica.Offloads) error

	// SetFastCommits says whether the leaders on the node reply early to clients.
	SetFastCommits(on bool)

	// Losses returns the lost shards that have a replica on this node.
	Losses(ctx context.Context) ([]Loss, error)
	// AcceptLoss lets a lost shard serve again from the best copy that is left. It fails if from is
	// not nil and names another copy.
	AcceptLoss(ctx context.Context, id topology.ID, from *string) (Loss, error)
}

// ErrNotHere says that a node has no replica of a shard.
var ErrNotHere = errors.New("no replica of the shard is on this node")

// Loss describes a lost shard: more than half of its replicas have lost their data. It says what an
// operator gives up by accepting the loss.
type Loss struct {
	Shard topology.ID `json:"shard"`
	// From is the node from whose copy the shard goes on. It is empty if no node holds a copy. Then
	// the shard begins empty.
	From string `json:"from,omitempty"`
	// Keys and Bytes are the size of that copy, and Until is the time of its last write. Later
	// writes are lost.
	Keys  int64      `json:"keys"`
	Bytes int64      `json:"bytes"`
	Until *time.Time `json:"until,omitempty"`
	// MaySplit is true if the cluster has other shards. They keep their parts of the transactions
	// that this shard has lost.
	MaySplit bool `json:"may_split,omitempty"`
	// MayUndoRevocations is true if the cluster can have users. The copy may be older than a change
	// of their permissions. The shard learns it again only if another shard or a running node knows
	// it.
	MayUndoRevocations bool `json:"may_undo_revocations,omitempty"`
	// Blocked says why the loss cannot be accepted yet.
	Blocked string `json:"blocked,omitempty"`
	// Starting names the nodes, with commas between them, that run while their replicas do not
	// answer. These probably load their data. It is set only with Blocked.
	Starting string `json:"starting,omitempty"`
	// Unentered names the nodes, with commas between them, for which a change of the shard's
	// members waits. To accept gives up their disks, and deletes nothing. The shard then recovers,
	// or turns out to have lost data. The fields about the copy are empty.
	Unentered string `json:"unentered,omitempty"`
}
