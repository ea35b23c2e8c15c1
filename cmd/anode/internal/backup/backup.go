package backup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/internal/fsync"
	"github.com/anodekv/anode/shard/journal"
	"github.com/anodekv/anode/shard/server"
)

// Backup copies the journals of one node into a directory. One goroutine may update it while
// another one calls [Backup.Report] and [Backup.Drop].
type Backup struct {
	dir     string // of this node in the backup
	lock    *os.File
	node    *server.Config
	archive *Archive // the directory of all nodes
	aside   aside

	mu   sync.Mutex
	info info
	layout
	shards  []*followed // those of the node
	nodeLog *journal.NodeLogReader
	// unfinished has the errors of shards that have left, until they are reported.
	unfinished []error
}

// Begin prepares the backup of a node. The node may run, and need not have a shard yet.
func Begin(node *server.Config, into string) (*Backup, error) {
	if node.Durability == server.Memory {
		return nil, errors.New("with durability: memory a node has no journal to back up: use `anode dump`")
	}
	if inside(into, node.DataDir) {
		return nil, fmt.Errorf("%s is in the data directory of the node: choose a directory outside of it, best on another disk", into)
	}
	l, err := readLayout(node)
	if err != nil {
		return nil, err
	}
	b := &Backup{dir: filepath.Join(into, dirName(node.Name)), node: node, layout: l, info: l.known}
	if l.removed {
		return nil, b.left()
	}
	own := l.top.ReplicasOn(node.Name)
	if len(own) == 0 && l.known.Bootstrap == 0 {
		return nil, fmt.Errorf("node %s has no shard in %s: check the data-dir, and whether the node has joined its cluster", node.Name, node.DataDir)
	}
	for _, s := range own {
		from := server.JournalDir(node.DataDir, s.Group)
		h, err := journal.OpenHistory(from)
		switch {
		case b.notFormed(s.Group, err):
			continue
		case errors.Is(err, journal.ErrNone):
			return nil, fmt.Errorf("%w: check the data-dir, and whether the node has ever run with it", err)
		case errors.Is(err, journal.ErrNewer):
			return nil, isNewer(from)
		case err != nil:
			return nil, err
		}
		b.info.Bootstrap = h.Owner.Bootstrap
	}
	b.nodeLog = journal.NewNodeLogReader(node.DataDir)
	b.aside.ctx, b.aside.stop = context.WithCancel(context.Background())
	if err := b.prepareDir(); err != nil {
		return nil, err
	}
	b.archive = &Archive{dir: into, own: b.dir, info: b.info}
	return b, nil
}

// inside reports whether a path is a directory or below it.
func inside(path, dir string) bool {
	path, dir = resolve(path), resolve(dir)
	return path == dir || strings.HasPrefix(path, dir+string(filepath.Separator))
}

// resolve returns an absolute path without symbolic links, as far as it exists.
func resolve(path string) string {
	path, err := filepath.Abs(path)
	if err != nil {
		return path
	}
	if found, err := filepath.EvalSymlinks(path); err == nil {
		return found
	}
	if parent := filepath.Dir(path); parent != path {
		return filepath.Join(resolve(parent), filepath.Base(path))
	}
	return path
}

// prepareDir creates and locks the directory, and refuses that of another cluster.
func (b *Backup) prepareDir() error {
	if err := fsync.MkdirAll(b.dir); err != nil {
		return err
	}
	lock, err := os.Open(b.dir)
	if err != nil {
		return err
	}
	if err := unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB); errors.Is(err, unix.EWOULDBLOCK) {
		return errors.Join(fmt.Errorf("another backup of this node writes to %s", b.dir), lock.Close())
	}
	b.lock = lock
	found, err := readInfo(b.dir)
	switch {
	case errors.Is(err, ErrNoBackup):
		err = b.info.write(b.dir)
	case err == nil && found.origin != b.info.origin:
		err = fmt.Errorf("%s has the backup of another cluster, or of this one before it began again: choose another directory", b.dir)
	case err == nil:
		b.info = found // each update adds what is new
	}
	if err != nil {
		b.Close()
	}
	return err
}

// Close lets another process continue the backup.
func (b *Backup) Close() {
	b.aside.stop()
	b.aside.Wait()
	for _, s := range b.shards {
		s.Close()
	}
	_ = b.lock.Close()
}

// Update adds what the journals have gained. If one of them fails, it continues with the others.
// After the context has ended, the backup can only be closed.
func (b *Backup) Update(ctx context.Context) error {
	defer context.AfterFunc(ctx, b.aside.stop)()
	b.mu.Lock()
	for _, s := range b.shards {
		s.failed = nil // so it is tried at once
	}
	b.mu.Unlock()
	err := b.UpdateLogs()
	b.aside.Wait()
	b.mu.Lock()
	defer b.mu.Unlock()
	return errors.Join(err, errors.Join(b.failedAside()...))
}

// UpdateLogs is [Backup.Update], but does not wait for checkpoints. Later calls return their
// errors.
func (b *Backup) UpdateLogs() error {
	if _, err := readInfo(b.dir); errors.Is(err, ErrNoBackup) {
		return fmt.Errorf("%s is gone, and nothing is backed up: put it back, or start the command again",
			filepath.Join(b.dir, infoFile))
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	failed := errors.Join(b.nodeLog.Read(), b.followLayout())
	for _, s := range slices.Clone(b.shards) {
		if !slices.Contains(b.shards, s) {
			continue
		}
		err := b.updateLog(s)
		if err != nil && !b.notFormed(s.id, err) && (b.followLayout() != nil || slices.Contains(b.shards, s)) { // or it has just left
			failed = errors.Join(failed, fmt.Errorf("back up %v: %w", s.id, err))
		}
	}
	if failed != nil { // records that cannot be saved must not pile up in memory
		b.nodeLog = journal.NewNodeLogReader(b.node.DataDir)
	}
	if b.removed {
		failed = errors.Join(failed, b.left())
	}
	return errors.Join(failed, errors.Join(b.failedAside()...))
}

// updateLog adds the new records of a shard. The caller holds mu.
func (b *Backup) updateLog(s *followed) error {
	checkpoints, err := s.UpdateLog()
	if checkpoints != nil {
		b.copyAside(s, checkpoints)
	} else {
		s.failed = nil
	}
	return errors.Join(err, s.AddTail(b.nodeLog))
}

// ErrLeft means that a node was removed.
var ErrLeft = errors.New("has left the cluster")

func (b *Backup) left() error {
	return fmt.Errorf("node %s %w, so there is nothing more to back up; what is saved stays usable", b.node.Name, ErrLeft)
}

// Written returns until when the node has written to the journals of all its shards with slots. It
// is zero if one of them is gone.
func (b *Backup) Written() time.Time {
	b.mu.Lock()
	defer b.mu.Unlock()
	first := time.Now()
	for _, s := range b.shards {
		if t := s.Written(); t.Before(first) && !b.info.vacant(s.id) {
			first = t
		}
	}
	return first
}
