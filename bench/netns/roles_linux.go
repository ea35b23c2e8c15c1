package netns

import (
	"context"
	"fmt"
	"time"

	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/txn/topology"
)

// Roles waits until a shard has a leader, and returns it and its followers. Nodes that are down or
// paused are omitted.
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

// Replica returns the status of a node's replica of a shard, or nil if there is none or the node
// does not reply.
func (l *Lab) Replica(ctx context.Context, i int, group topology.ID) *admin.ReplicaStatus {
	s, err := statusUnlessPaused(ctx, l, i)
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

const (
	// replyTime is shorter than [admin.LookTime], so a reply in time has not given up on a replica.
	replyTime = time.Second
	// replyTries bounds the wait for a node that hangs.
	replyTries = 20
)

// statusUnlessPaused is [Lab.Status], but does not wait for a paused node. Another node is asked
// again if its reply is late, because the whole machine may have stalled.
func statusUnlessPaused(ctx context.Context, l *Lab, i int) (s *admin.NodeStatus, err error) {
	for range replyTries {
		began := time.Now()
		short, cancel := context.WithTimeout(ctx, replyTime)
		s, err = l.Status(short, i)
		cancel()
		if time.Since(began) < replyTime || ctx.Err() != nil || l.Nodes()[i].Process.paused() {
			break
		}
	}
	return s, err
}
