package server

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/anodekv/anode/internal/fsync"
	"github.com/anodekv/anode/txn/topology"
)

// oddMark says that a replica has other data than most members of its shard, and takes no part. It
// is a file beside that data. Otherwise the replica could lead after a restart, before anybody has
// compared it again.
type oddMark struct {
	path      string   // empty if the replica has no data on disk
	data      *dataDir // nil if the promises are stored elsewhere
	set       atomic.Bool
	inherited bool // from an earlier start
	// watched is set when the file should exist. From then on only [oddMark.repair] writes it.
	watched atomic.Bool
}

// load finds out whether an earlier process has left the mark.
func (m *oddMark) load(cfg *Config, data *dataDir, id topology.ID) error {
	if cfg.Durability == Memory {
		return nil
	}
	m.path = filepath.Join(cfg.DataDir, fmt.Sprintf("differs-%d", id))
	m.data = data
	_, err := os.Stat(m.path)
	m.inherited = err == nil
	m.watched.Store(m.inherited)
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

// save writes the mark for the first time.
func (m *oddMark) save(cfg *Config) {
	if m.path == "" {
		return
	}
	if err := m.write(); err != nil {
		cfg.Log.Error("the node cannot note that its data differs: move its data directory away before you restart it", "error", err)
	}
	m.watched.Store(true)
}

// write puts the mark beside the data, also if their directory was moved.
func (m *oddMark) write() error {
	const text = "The data of this shard differs from that of the other members. See `anode health`.\n"
	file := fsync.File{Path: m.path}
	if m.data != nil {
		file = fsync.File{In: m.data.dir, Path: filepath.Base(m.path)}
	}
	return file.Replace([]byte(text))
}

// repair writes the mark again if it is lost, or if the first write has failed.
func (m *oddMark) repair() (lost, err error) {
	if !m.watched.Load() || !m.missing() {
		return nil, nil
	}
	return fmt.Errorf("%s is missing", m.path), m.write()
}

// missing reports whether the file is known to be lost.
func (m *oddMark) missing() bool {
	if m.data != nil {
		return m.data.dir.CheckFile(filepath.Base(m.path)) != nil
	}
	_, err := os.Stat(m.path)
	return errors.Is(err, fs.ErrNotExist)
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
	if m.data == nil {
		return os.RemoveAll(m.path)
	}
	if err := m.data.dir.Remove(filepath.Base(m.path)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
