package netns

import (
	"context"
	"fmt"
	"time"

	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/txn/topology"
)

// Roles waits until a group has a leader, and returns it and its followers. Nodes that do not reply
// within a second are omitted.
func (l *Lab) Roles(ctx context.Context, group topology.ID) (leader int, followers []int, err error) {
	for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		leader, followers = -1, nil
		for _, i := range l.Members() {
			switch r := l.Replica(ctx, i, group); {
			case r == nil:
			case r.Leads && r.Serving:
				leader = i
			default:
				followers = append(followers, i)
			}
		}
		if leader >= 0 {
			return leader, followers, nil
		}
	}
	return -1, nil, fmt.Errorf("shard %d has no leader: %w", group, ctx.Err())
}

// Replica returns the status of a node's replica of a group, or nil if there is none or the node
// does not reply within a second.
func (l *Lab) Replica(ctx context.Context, i int, group topology.ID) *admin.ReplicaStatus {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	s, err := l.Status(ctx, i)
	if err != nil {
		return nil
	}
	for k := range s.Replicas {
		if r := &s.Replicas[k]; r.Shard == group && r.Error == "" {
			return r
		}
	}
	return nil
}
