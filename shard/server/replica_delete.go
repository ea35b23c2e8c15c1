package server

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/journal"
	"github.com/anodekv/anode/shard/replica"
)

// deleteReplica ends a replica that its shard no longer needs, and deletes what it has stored. It
// may be called again after a failure.
//
// The promise goes last. Until then a node that restarts runs the replica, as one that has lost its
// log, and so finds out again that it has left. A journal without its promise would stay for ever,
// and a later replica of the shard could take it for its own.
func (n *Node) deleteReplica(s *hosted) error {
	n.hosted.remove(s)
	s.files.close()
	if s.end != nil { // that of a removed shard may not have started
		s.end()
		<-s.done
	}
	for _, p := range n.problems.Open() {
		if p.Shard != nil && *p.Shard == s.Group && p.Cause != admin.CauseStuck {
			n.Solved(p)
		}
	}
	if err := n.deleteJournal(s); err != nil {
		return err
	}
	if err := replica.Erase(s.disk); err != nil {
		return err
	}
	if file, ok := s.disk.(*replica.PromiseFile); ok && n.data != nil {
		n.data.dir.Forget(filepath.Base(file.Path))
	}
	n.cfg.Log.Info("the replica is deleted, because the shard no longer needs it", "shard", uint32(s.Group))
	return nil
}

// deleteJournal discards the journal of a replica that has ended, with its ring and its pins.
func (n *Node) deleteJournal(s *hosted) error {
	if n.cfg.DataDir == "" {
		return nil
	}
	dir := JournalDir(n.cfg.DataDir, s.Group)
	if err := journal.Discard(dir); err != nil {
		return fmt.Errorf("delete the journal: %w", err)
	}
	err := errors.Join(os.RemoveAll(dir+asideSuffix), os.RemoveAll(s.pinDir))
	if s.end == nil { // no node needs the pins of a removed shard
		for _, pins := range append(n.pinDirs(s), n.pinDir(s.Group, "node-"+n.cfg.Name)) {
			_ = os.RemoveAll(pins) // as at a start: the node may have no right to look there
		}
	}
	return err
}
