package server

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/anodekv/anode/internal/opendir"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/topology"
)

// ErrDataDirInUse says that another process uses the data directory. If two replicas wrote one
// promise file, each would break the other's promises.
var ErrDataDirInUse = errors.New("the data directory is in use")

// dataDir is the data directory of a node, with a promise file for each of its replicas. It is
// locked, and the files stay open, until the node has stopped.
type dataDir struct {
	path  string
	dir   *opendir.Dir
	files []*replica.PromiseFile
}

func openDataDir(path string) (*dataDir, error) {
	dir, err := opendir.OpenLocked(path)
	if errors.Is(err, opendir.ErrLocked) {
		return nil, fmt.Errorf("%s: %w: this node seems to run already; if another one uses it, give each a directory of its own", path, ErrDataDirInUse)
	}
	if err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	return &dataDir{path: path, dir: dir}, nil
}

// disk is the promise file of one replica.
func (d *dataDir) disk(s topology.ReplicaRef) replica.Disk {
	f := &replica.PromiseFile{Path: filepath.Join(d.path, fmt.Sprintf("promise-%d", s.Group))}
	d.files = append(d.files, f)
	return f
}

// away returns why no file may be created or deleted by its path, or nil. d may be nil.
//
// Call it right before such a step. An answer from before a file was found to be lost is of no use:
// the file may have gone with the whole directory, and its path may lead into another one by now.
func (d *dataDir) away() error {
	if d == nil {
		return nil
	}
	return d.dir.Check()
}

// close unlocks the directory, once. No replica may run any more.
func (d *dataDir) close() {
	if d == nil {
		return
	}
	for _, f := range d.files {
		f.Close()
	}
	d.dir.Close()
}

// diskFails reports that a replica waits for its disk, or with nil that it no longer does.
func (n *Node) diskFails(place topology.ReplicaRef, err error) {
	p := admin.Problem{Cause: admin.CauseDisk, Severity: admin.Failure, Shard: &place.Group, Resolved: "the disk works again, and the replica takes part again"}
	if err == nil {
		n.Solved(p)
		return
	}
	why := "A restart does not help, because a node does not start without its disk"
	if n.cfg.Durability == Memory {
		why = "Its data is still in memory, and a restart of the node would lose it"
	}
	p.Text = fmt.Sprintf("the disk fails, and the replica pauses until it works again. %s: do not restart the node, but make %s writable: %v", why, n.cfg.DataDir, err)
	n.Report(p)
}
