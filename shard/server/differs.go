package server

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/anodekv/anode/internal/base/fsync"
	"github.com/anodekv/anode/txn/topology"
)

// oddMark says that a replica has other data than most members of its shard, and takes no part. It
// is a file beside that data. Otherwise the replica could lead after a restart, before anybody has
// compared it again.
type oddMark struct {
	path      string // empty if the replica has no data on disk
	set       atomic.Bool
	inherited bool // from an earlier start
}

// load finds out whether an earlier process has left the mark.
func (m *oddMark) load(cfg *Config, id topology.ID) error {
	if cfg.Durability == Memory {
		return nil
	}
	m.path = filepath.Join(cfg.DataDir, fmt.Sprintf("differs-%d", id))
	_, err := os.Stat(m.path)
	m.inherited = err == nil
	if m.set.Store(m.inherited); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// differs is called in the goroutine of a replica that differs, which must not wait for the disk.
func (s *hosted) differs(cfg *Config, wg *sync.WaitGroup) {
	s.odd.set.Store(true)
	wg.Go(func() {
		s.files.use(func() { s.odd.save(cfg) })
		s.verify()
	})
}

// save writes the mark.
func (m *oddMark) save(cfg *Config) {
	if m.path == "" {
		return
	}
	const text = "The data of this shard differs from that of the other members. See `anode health`.\n"
	if err := (fsync.File{Path: m.path}).Replace([]byte(text)); err != nil {
		cfg.Log.Error("the node cannot note that its data differs: empty its data directory before you restart it", "error", err)
	}
}

// retract is for a replica whose memory was damaged, which explains a difference since its start.
func (m *oddMark) retract() error {
	if m.inherited {
		return nil
	}
	return m.remove()
}

// remove is for a replica whose data is deleted.
func (m *oddMark) remove() error {
	if m.path == "" || !m.set.Load() {
		return nil
	}
	return os.RemoveAll(m.path)
}
