package dump

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/cmd/anode/internal/spool"
	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/fsync"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/slots"
)

// progressKeys is after how many keys the progress is reported.
const progressKeys = 64

// errStalled means that a dump has made no progress for the time that Dump.Timeout allows.
var errStalled = errors.New("no progress within --timeout")

// Dump copies all keys of a cluster into a file.
type Dump struct {
	DB *client.Client // with ReservedKeys
	// Timeout limits how long the dump may go without progress. Waiting for the output does not
	// count.
	Timeout time.Duration
	// Spool is how many bytes [Dump.To] may read ahead of its output.
	Spool int
	// Incomplete includes shards without a leader, as far as a node still has their data.
	Incomplete bool
	// Users, if set, go into the dump.
	Users    *perm.Table
	Progress io.Writer
	// Waiting, if set, is told for which replicas the dump waits.
	Waiting io.Writer
}

// ToFile writes the dump to a new file. The file gets its name when it is complete and synced,
// and the name is synced, too.
func (d *Dump) ToFile(ctx context.Context, path string) (s Summary, err error) {
	f, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".part-*")
	if err != nil {
		return s, fmt.Errorf("create the dump: %w", err)
	}
	s, err = d.To(ctx, f)
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = name(f.Name(), path, os.Link)
	}
	if err = errors.Join(err, os.RemoveAll(f.Name())); err != nil {
		return s, err
	}
	// Some directories cannot be synced: those that the user may not read, and those of some
	// network file systems.
	dir, err := os.Open(filepath.Dir(path))
	if err == nil {
		defer dir.Close()
		err = fsync.Name(dir, filepath.Base(path))
	}
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported) {
		return s, nil
	}
	return s, err
}

// name gives a file its name. Unlike a rename, a link never replaces a file that was created in the
// meantime. But exFAT and many network file systems have no links.
func name(file, path string, link func(from, to string) error) error {
	err := link(file, path)
	if _, taken := os.Lstat(path); err != nil && errors.Is(taken, fs.ErrNotExist) {
		return os.Rename(file, path)
	}
	return err
}

// To writes the dump to a stream.
func (d *Dump) To(ctx context.Context, stream io.Writer) (s Summary, err error) {
	var copies []client.Copy
	if d.Incomplete {
		if copies, err = extra.Of(d.DB).CopiesReporting(ctx, d.waitsFor); err != nil {
			return s, err
		}
	}
	ahead := spool.New(ctx, stream, d.Spool)
	defer ahead.Discard()
	if s, err = d.write(ctx, copies, ahead); errors.Is(err, client.ErrTooOld) && ahead.Waited() > time.Second {
		return s, fmt.Errorf("the output is too slow: the dump has waited %v for it, and the shards have not kept what was overwritten meanwhile: %w\n"+
			"Hint: dump to a file on a fast disk, and pass that on", ahead.Waited().Round(time.Second), client.ErrTooOld)
	} else if err != nil {
		return s, err
	}
	return s, ahead.Close()
}

// untimed stops the timer of a dump's progress while it writes.
type untimed struct {
	out     io.Writer
	stalled *time.Timer
	timeout time.Duration
}

func (u untimed) Write(p []byte) (int, error) {
	u.stalled.Stop()
	defer u.stalled.Reset(u.timeout)
	return u.out.Write(p)
}

func (d *Dump) waitsFor(replicas []string) {
	if d.Waiting != nil {
		fmt.Fprintln(d.Waiting, "waiting for", strings.Join(replicas, "\nwaiting for "))
	}
}

// awaitStall returns when the timer of a dump's progress has fired, and no replica loads its data.
// After a load, the shard gets the same time again to elect a leader.
func (d *Dump) awaitStall(ctx context.Context, stalled *time.Timer) {
	for loaded := false; wait.For(ctx, stalled.C); stalled.Reset(d.Timeout) {
		loading := extra.Of(d.DB).Loading(ctx)
		if len(loading) > 0 {
			d.waitsFor(loading)
		} else if !loaded {
			return
		}
		loaded = len(loading) > 0
	}
}

func (d *Dump) write(ctx context.Context, copies []client.Copy, stream io.Writer) (s Summary, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stalled := time.NewTimer(d.Timeout)
	defer stalled.Stop()
	go func() {
		d.awaitStall(ctx, stalled)
		cancel(errStalled)
	}()
	snapshot, err := d.DB.SnapshotWith(ctx, copies)
	if err != nil {
		return s, explain(ctx, err)
	}
	head := Head{Cluster: d.DB.Cluster(), Shards: countOwners(extra.Of(d.DB).Layout()), Time: snapshot.Time().UnixNano()}
	for _, c := range copies {
		i := Incomplete{Shard: c.Shard, Node: c.Node, Until: c.Time.UnixNano()}
		if f := extra.Of(d.DB).Layout().Entry(wire.ShardID(c.Shard)); len(f.Sources) > 0 && len(f.Slots) > 0 && extra.Of(d.DB).PositionOf(c).Op < f.Version {
			i.Slots = f.Slots.String()
		}
		head.Incomplete = append(head.Incomplete, i)
	}
	if d.Users != nil {
		head.SetUsers(*d.Users)
	}
	return Write(untimed{stream, stalled, d.Timeout}, head, func(w *Writer) error {
		n := 0
		for pair, err := range snapshot.Scan(ctx, client.ScanOptions{Start: "\x00"}) {
			if err != nil {
				return explain(ctx, err)
			}
			if Omits([]byte(pair.Key)) {
				continue
			}
			var expires txn.Timestamp
			if !pair.Expires.IsZero() {
				expires = txn.Timestamp(pair.Expires.UnixNano())
			}
			if err := w.Add([]byte(pair.Key), pair.Value, expires); err != nil {
				return err
			}
			stalled.Reset(d.Timeout)
			if n++; n%progressKeys == 0 {
				fmt.Fprintf(d.Progress, "%d keys, %d MB\n", n, (w.count.KeyBytes+w.count.ValueBytes)/1e6)
			}
		}
		return nil
	})
}

// countOwners returns how many shards have slots.
func countOwners(l *slots.Layout) (n uint32) {
	for g := range wire.ShardID(l.Shards()) {
		if len(l.Entry(g).Slots) > 0 {
			n++
		}
	}
	return n
}

// explain adds why the context has ended, and what the user can do.
func explain(ctx context.Context, err error) error {
	switch {
	case errors.Is(context.Cause(ctx), errStalled):
		return fmt.Errorf("%w: %w\nHint: if a shard has no leader, --incomplete dumps what a node still has of it", errStalled, err)
	case errors.Is(err, client.ErrTooOld):
		return fmt.Errorf("the shards have not kept what was overwritten during the dump: %w\n"+
			"Hint: that needs free memory, and nodes of this version; or repeat it when there are fewer writes, or use `anode backup`", err)
	}
	return err
}
