package main

import (
	"context"

	"github.com/anodekv/anode/bench/runner"
	"github.com/anodekv/anode/bench/workload"
)

// raftClient executes the operations of a workload through the front end. A transaction reads from
// the leader without a check that it still leads, because the commit compares the versions.
type raftClient struct{ *frontConn }

func (c raftClient) Do(ctx context.Context, op *workload.Op) runner.Outcome {
	return execute(ctx, op, c.attempt)
}

func (c raftClient) attempt(ctx context.Context, op *workload.Op) (done bool, missing int, err error) {
	if len(op.Writes) == 0 {
		_, _, missing, err = c.read(ctx, askLinearizable, op.Reads)
		return true, missing, err
	}
	var versions []uint64
	var last []byte
	if len(op.Reads) > 0 {
		if versions, last, missing, err = c.read(ctx, askLocal, op.Reads); err != nil {
			return false, 0, err
		}
	}
	reply, err := c.call(ctx, writeRequest(op.Reads, versions, op.Writes, newValue(op, last)))
	return err == nil && reply[0] == statusDone, missing, err
}

// read returns the versions of the keys, the value of the last one, and the number of absent keys.
func (c raftClient) read(ctx context.Context, ask byte, keys []string) (versions []uint64, last []byte, missing int, err error) {
	reply, err := c.call(ctx, readRequest(ask, keys))
	if err != nil {
		return nil, nil, 0, err
	}
	answer := cursor{rest: reply[1:]}
	for range keys {
		version := answer.uint64()
		last = answer.string()
		if version == 0 {
			missing++
		}
		versions = append(versions, version)
	}
	return versions, last, missing, answer.end()
}
