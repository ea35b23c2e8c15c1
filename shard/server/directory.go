package server

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/internal/directory"
	"github.com/anodekv/anode/internal/opendir"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/paxos"
)

// directoryName is the name of the directory's file in the data directory.
const directoryName = directory.FileName

// facts is the node's copy of the directory. Any goroutine may use it.
type facts struct {
	// disk is the ID of the data directory. It does not change.
	disk uint64
	// recalled: the founding number was in the data directory at the start.
	recalled bool
	// held: the data directory was this node before the start.
	held bool
	// unnumbered: a promise was there without a founding number, so the cluster is not new.
	unnumbered bool
	// changed gets a signal when the file or the replicas may be out of date.
	changed chan struct{}

	latest atomic.Pointer[view]

	mu    sync.Mutex
	known directory.Directory
	// digest and earlierDigest are those of known.
	digest, earlierDigest uint64
	// holds is the node's name once the data directory has taken it.
	holds string

	// saving is held while the file is written and the view renewed, and protects the fields below.
	saving sync.Mutex
	saved  uint64 // the digest of what is in the file
	failed bool   // the last write has failed
}

// update calls change, which reports whether it has added something.
func (f *facts) update(change func(*directory.Directory) bool) (news bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if news = change(&f.known); news {
		f.digest, f.earlierDigest = f.known.Digest(), f.known.EarlierDigest()
		wait.Wake(f.changed)
	}
	return news
}

func (f *facts) currentDigest() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.digest
}

// read calls look, which must not keep the directory.
func (f *facts) read(look func(known *directory.Directory, digest uint64)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	look(&f.known, f.digest)
}

// readDirectory returns the stored directory, or an empty one with a new ID. The promises and the
// other nodes make up for a file that cannot be read.
func (n *Node) readDirectory() (file directory.File, found bool) {
	if n.data != nil {
		b, err := os.ReadFile(filepath.Join(n.data.path, directoryName))
		if err == nil {
			if file, err = directory.Decode(b); err == nil {
				return file, true
			}
		}
		if !errors.Is(err, fs.ErrNotExist) {
			n.cfg.Log.Warn("the node cannot read its file "+directoryName+", and asks the other nodes for its content", "data_dir", n.dataPath(), "error", err)
		}
	} else if n.cfg.DirectoryFile != nil {
		if file, err := directory.Decode(*n.cfg.DirectoryFile); err == nil {
			return file, true
		}
	}
	return directory.File{Disk: drawNumber()}, false
}

// saveDirectory syncs the directory if it has changed, or if its file is gone, and renews the view.
// The node goes on if that fails, because its replicas can work on a full disk. They keep the
// earlier facts then: after a restart the node must not turn back to a node that it has given up.
func (n *Node) saveDirectory() {
	f := &n.facts
	f.saving.Lock()
	defer f.saving.Unlock()
	file := directory.File{Disk: f.disk}
	var digest uint64
	f.read(func(known *directory.Directory, now uint64) {
		file.Directory, file.Name, digest = known.Clone(), f.holds, now
	})
	if n.data != nil && (digest != f.saved || n.data.dir.CheckFile(directoryName) != nil) {
		err := replaceFile(n.data.dir, directoryName, file.Encode())
		if err != nil && !f.failed {
			n.cfg.Log.Warn("the node cannot write its file "+directoryName+", and tries again; until then it follows no change of addresses or members", "error", err)
		}
		if f.saved, f.failed = digest, err != nil; f.failed {
			f.saved = 0
		}
	} else if n.cfg.DirectoryFile != nil && digest != f.saved {
		*n.cfg.DirectoryFile, f.saved = file.Encode(), digest
	}
	if last := n.view(); f.failed && last.directory.Founding != 0 {
		file.Directory = last.directory
	}
	n.renewView(file.Directory)
}

// replaceFile gives a file a new content. After a power cut it has the old one or the new one.
func replaceFile(dir *opendir.Dir, name string, content []byte) error {
	file, err := dir.OpenFile(name+".new", os.O_WRONLY|os.O_CREATE|os.O_TRUNC)
	if err != nil {
		return err
	}
	if _, err = file.Write(content); err == nil {
		err = file.Sync()
	}
	if err = errors.Join(err, file.Close()); err != nil {
		return err
	}
	return dir.Rename(name+".new", name)
}

// addServed adds that a shard has served, if a promise says so. It reports whether that is news.
func addServed(d *directory.Directory, p *paxos.Promise) bool {
	return p.Formation.Stage == paxos.Served && d.AddShard(directory.Shard{ID: p.Group, Epoch: p.Formation.Epoch, Served: true})
}

// keepDirectory passes news on to the file, until the node stops.
func (n *Node) keepDirectory(run context.Context, d *discovery) {
	defer n.saveDirectory()
	tick := time.Tick(comparedEvery)
	for {
		select {
		case <-run.Done():
			return
		case <-n.facts.changed:
		case <-tick:
		}
		n.saveDirectory()
	}
}
