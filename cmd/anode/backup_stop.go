package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/server"
)

// A backup ends at the earliest clock among its shards, and the clock of an idle shard stands
// still. So a node writes timestamps before it stops, while the shards may still have their
// quorums. Its journals can then restore all that was acknowledged before, whenever they are backed
// up. If nodes stop together or in turn, the last ones have the timestamps of the first.

const (
	// lastTimestampsWait bounds the delay of a stop. It allows for an election, and for the
	// recovery of a transaction whose client has died.
	lastTimestampsWait = 3 * time.Second
	// quorumPoll is how often a node that stops looks whether it waits in vain.
	quorumPoll = 50 * time.Millisecond
)

var errNoQuorum = errors.New("a shard has no quorum")

// finishLogs writes the last timestamps of a node that is about to stop.
func finishLogs(ctx context.Context, node *server.Node, c *server.Config, log *slog.Logger) {
	if c.Durability == server.Memory || node.Bootstrap() == 0 {
		return
	}
	ctx, release := context.WithTimeout(ctx, lastTimestampsWait)
	defer release()
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	defer background(ctx, func(ctx context.Context) {
		lacksQuorum := func(p admin.Problem) bool { return p.Cause == admin.CauseNoQuorum }
		for !slices.ContainsFunc(node.Problems(ctx), lacksQuorum) && wait.Sleep(ctx, quorumPoll) {
		}
		giveUp(errNoQuorum)
	})()
	if err := writeLastTimestamps(ctx, node, c.Keys); err != nil {
		if ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		log.Info("the node stops without a last timestamp: a backup of it may lack the writes since another node has stopped, "+
			"or since the last backup", "reason", err)
	}
}

func writeLastTimestamps(ctx context.Context, node *server.Node, keys wire.Keys) error {
	db, err := client.Open(ctx, client.Config{
		Servers: []string{node.Address()}, Key: bytesOf(keys.Client), AlsoKey: bytesOf(keys.AcceptOnly.Client), CloseWait: writeTime,
	})
	if err != nil {
		return err
	}
	defer db.Close()
	// Only the second one lets a journal show that the first one and earlier outcomes are chosen.
	for range 2 {
		s, err := extra.Of(db).BriefSnapshot(ctx)
		if err != nil {
			return err
		}
		if err := node.AwaitResolved(ctx, s.Time()); err != nil {
			return err
		}
	}
	return nil
}

// bytesOf returns a key as a client takes it.
func bytesOf(key wire.Key) []byte {
	if key.Zero() {
		return nil
	}
	b := key.Bytes()
	return b[:]
}

// finish saves the last writes before a backup that follows its node ends. When a host shuts down,
// the backup may end before the node has written its last timestamps.
func (f *follower) finish(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastTimestampsWait)
	defer cancel()
	begun, err := f.timestamp(ctx)
	for err == nil {
		if _, err = f.timestamp(ctx); err == nil && f.hasSaved(ctx, begun) {
			return nil
		}
	}
	fmt.Fprintln(f.cmd.ErrOrStderr(), "the backup ends without a last timestamp: it lacks the last writes, unless the node has stopped in order")
	return f.UpdateLogs()
}

// hasSaved waits for a write of the node, and reports whether the backup then reaches a time.
func (f *follower) hasSaved(ctx context.Context, at time.Time) bool {
	if !wait.Sleep(ctx, writeTime) || f.UpdateLogs() != nil {
		return false
	}
	report, err := f.report()
	return err == nil && !report.Saved.Before(at)
}
