package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/journal"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/topology"
)

// What a node does so that its replicas need room for their data only once. Package engine has
// the rules.

var (
	errPressure = fmt.Errorf("%w: the checkpoint that is being written keeps too much memory", journal.ErrFull)
	errDropped  = errors.New("the replica needs the memory of the checkpoint for a copy")
)

// pressedJournal takes no entries while a checkpoint keeps too much memory. Only the replica's
// goroutine uses it.
type pressedJournal struct {
	*journal.Journal
	// checkpointOf is the engine whose checkpoint is being written, or nil.
	checkpointOf interface{ Pressure() (hurry, pause bool) }
	// refused: the replica has records that it will append again.
	refused bool
}

func (j *pressedJournal) Append(r *paxos.JournalRecords) error {
	if e := j.checkpointOf; e != nil && len(r.Entries) > 0 {
		if _, pause := e.Pressure(); pause {
			j.refused = true
			return errPressure
		}
	}
	j.refused = false
	return j.Journal.Append(r)
}

// BeginCheckpoint waits for refused entries. rest has them, too, so they would follow it twice.
func (j *pressedJournal) BeginCheckpoint(op wire.Op, rest *paxos.JournalRecords) (*journal.Checkpoint, error) {
	if j.refused {
		return nil, errPressure
	}
	return j.Journal.BeginCheckpoint(op, rest)
}

// runLoop runs the loop of a replica. If that ends because it needs its dropped keys, the keeper
// starts it again.
func (s *hosted) runLoop(run context.Context, log *slog.Logger) error {
	err := s.task.Load().Run(run)
	if !errors.Is(err, replica.ErrReload) {
		return err
	}
	log.Info("the replica loads its data from the disk again, because the copy for which it made room has not arrived", "shard", uint32(s.Shard))
	s.reloads.Store(true)
	wait.Wake(s.wakeKeeper)
	return nil
}

// endReloading removes the replicas that are to start again, and returns their shards.
func (k *keeper) endReloading() (ended []topology.ID) {
	for _, s := range k.n.hosted.all() {
		if s.reloads.Load() {
			k.n.hosted.end(s, &k.n.problems)
			ended = append(ended, s.Shard)
		}
	}
	return ended
}
