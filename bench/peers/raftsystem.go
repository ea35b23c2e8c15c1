package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/anodekv/anode/bench/launch"
)

// raftAppendEntries is the default of raft's MaxAppendEntries here.
const raftAppendEntries = 512

// raftLeader is the node that leads. It starts last, so that the others can vote for it at once.
const raftLeader = nodes - 1

type raftOptions struct {
	conns            int // shared by all clients; 0 gives each its own
	maxAppendEntries int
	verifyEach       bool // see front.verifyEach
	campaign         bool // of one node: it asks for votes when it has started
}

// raftSystem is hashicorp/raft with its in-memory store or with raft-wal, in three processes of
// this program.
type raftSystem struct {
	raftOptions
	launch.Group
	parent string // where raft-wal creates its directory; empty for the in-memory store
	leader string // address of the leader's front end
	pool   pool[*frontConn]
}

func newRaftSystem(o raftOptions) *raftSystem { return newRaftWALSystem(o, "") }

func newRaftWALSystem(o raftOptions, parent string) *raftSystem {
	return &raftSystem{raftOptions: o, parent: parent, pool: pool[*frontConn]{size: o.conns}}
}

func (s *raftSystem) Name() string {
	if s.parent != "" {
		return "raft-wal"
	}
	return "raft"
}

func (s *raftSystem) Start(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	fronts, err := s.startNodes(ctx)
	if err != nil {
		return err
	}
	s.leader = fronts[raftLeader]
	return nil
}

// startNodes starts the processes, waits until the last one leads, and returns the addresses of
// their front ends.
func (s *raftSystem) startNodes(ctx context.Context) ([]string, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("find this program: %w", err)
	}
	if s.parent != "" {
		if err := s.MakeDir(s.parent, "raft-peers-"); err != nil {
			return nil, err
		}
	}
	addrs, err := freeAddrs(2 * nodes)
	if err != nil {
		return nil, err
	}
	fronts, peers := addrs[:nodes], addrs[nodes:]
	for i := range nodes {
		args := []string{"raft-node", "--max-append-entries", strconv.Itoa(s.maxAppendEntries), "--verify-each=" + strconv.FormatBool(s.verifyEach)}
		if s.Dir != "" {
			args = append(args, "--wal", filepath.Join(s.Dir, strconv.Itoa(i)))
		}
		awaited := "ready"
		if i == raftLeader {
			args, awaited = append(args, "--campaign"), "leader"
		}
		args = slices.Concat(args, []string{fronts[i]}, peers[i:], peers[:i])
		if err := s.Spawn("raft node "+strconv.Itoa(i), self, args...); err != nil {
			return nil, err
		}
		if _, err := s.Processes[len(s.Processes)-1].Hear(ctx, awaited); err != nil {
			return nil, err
		}
	}
	return fronts, nil
}

func (s *raftSystem) Client(ctx context.Context) (client, error) {
	conn, own, err := s.pool.take(ctx, func(ctx context.Context) (*frontConn, error) { return dialFront(ctx, s.leader) })
	return client{raftClient{conn}, own}, err
}

func (s *raftSystem) Stop() {
	s.pool.close()
	s.Remove()
}
