package dump

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/cmd/anode/internal/spool"
	"github.com/anodekv/anode/internal/fsync"
	"github.com/anodekv/anode/internal/slots"
	"github.com/anodekv/anode/internal/users/link"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
)

// progressKeys is after how many keys the progress is printed.
const progressKeys = 100_000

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
	Progress   io.Writer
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
		// Unlike a rename, a link does not replace a file that was created in the meantime.
		err = os.Link(f.Name(), path)
	}
	if err = errors.Join(err, os.Remove(f.Name())); err != nil {
		return s, err
	}
	// Some directories cannot be synced: those that the user may not read, and those of some
	// network file systems.
	err = fsync.Dir(filepath.Dir(path))
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported) {
		return s, nil
	}
	return s, err
}

// To writes the dump to a stream.
func (d *Dump) To(ctx context.Context, stream io.Writer) (s Summary, err error) {
	var copies []client.Copy
	if d.Incomplete {
		if copies, err = d.DB.Copies(ctx); err != nil {
			return s, err
		}
	}
	ahead := spool.New(ctx, stream, d.Spool)
	defer ahead.Discard()
	if s, err = d.write(ctx, copies, ahead); errors.Is(err, client.ErrTooOld) && ahead.Waited() > time.Second {
		return s, fmt.Errorf("the output is too slow: the dump has waited %v for it, and the shards keep old versions for 30 s at most: %w\n"+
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

func (d *Dump) write(ctx context.Context, copies []client.Copy, stream io.Writer) (s Summary, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stalled := time.AfterFunc(d.Timeout, func() { cancel(errStalled) })
	defer stalled.Stop()
	snapshot, err := d.DB.SnapshotWith(ctx, copies)
	if err != nil {
		return s, explain(ctx, err)
	}
	head := Head{Cluster: d.DB.Cluster(), Shards: countOwners(link.Layout(d.DB)), Time: snapshot.Time().UnixNano()}
	for _, c := range copies {
		head.Incomplete = append(head.Incomplete, Incomplete{Shard: c.Shard, Node: c.Node, Until: c.Time.UnixNano()})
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
				fmt.Fprintf(d.Progress, "%d keys\n", n)
			}
		}
		return nil
	})
}

// countOwners returns how many shards have slots.
func countOwners(l *slots.Layout) (n uint32) {
	for g := range wire.GroupID(l.Shards()) {
		if len(l.Fact(g).Slots) > 0 {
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
		return fmt.Errorf("the dump took longer than the shards keep old versions: %w\nHint: repeat it when there are fewer writes", err)
	}
	return err
}
