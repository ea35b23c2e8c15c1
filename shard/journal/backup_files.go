package journal

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"syscall"

	"github.com/anodekv/anode/internal/fsync"
)

// syncBytes is how much of a copy is synced at a time. A sync of the log can have to wait for it.
const syncBytes = 32 << 20

// lacking returns those of some checkpoints that are newer than all in a directory.
func lacking(dir string, checkpoints []uint64) []uint64 {
	have, _ := list(dir, checkpointPrefix) // then the copy fails, too
	for len(have) > 0 && len(checkpoints) > 0 && checkpoints[0] <= have[len(have)-1] {
		checkpoints = checkpoints[1:]
	}
	return checkpoints
}

// addCheckpoints links or copies the checkpoints that a directory lacks.
func (b *Backup) addCheckpoints(ctx context.Context, source, dir string, checkpoints []uint64) error {
	b.copying.Lock()
	defer b.copying.Unlock()
	for _, n := range lacking(dir, checkpoints) {
		from, to := numbered(source, checkpointPrefix, n), numbered(dir, checkpointPrefix, n)
		linked, err := link(from, to)
		if err == nil && !linked {
			err = copyFile(ctx, from, to)
		}
		if err != nil {
			return err
		}
	}
	return fsync.Dir(dir)
}

// link gives a file another name. It returns false if the file has to be copied, because it is on
// another file system.
func link(from, to string) (bool, error) {
	unnamed := to + unfinished
	if err := os.Remove(unnamed); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	switch err := os.Link(from, unnamed); {
	case errors.Is(err, fs.ErrNotExist):
		return false, errMoved
	case errors.Is(err, syscall.EXDEV), errors.Is(err, syscall.EPERM), errors.Is(err, syscall.EMLINK),
		errors.Is(err, errors.ErrUnsupported):
		return false, nil
	case err != nil:
		return false, err
	}
	// The journal renames a file, and then looks whether it has another name, before it reuses it.
	// So if the old name is still there, the journal will see the new one.
	if !same(from, unnamed) {
		return false, errors.Join(errMoved, os.Remove(unnamed))
	}
	return true, os.Rename(unnamed, to)
}

func same(a, b string) bool {
	first, err := os.Stat(a)
	if err != nil {
		return false
	}
	second, err := os.Stat(b)
	return err == nil && os.SameFile(first, second)
}

func copyFile(ctx context.Context, from, to string) error {
	in, err := os.Open(from)
	if errors.Is(err, fs.ErrNotExist) {
		return errMoved
	}
	if err != nil {
		return err
	}
	defer in.Close()
	return fsync.File{Path: to}.ReplaceWith(func(out *os.File) (err error) {
		for n := int64(syncBytes); n == syncBytes && err == nil; {
			n, err = io.Copy(out, io.LimitReader(in, syncBytes))
			err = errors.Join(err, out.Sync(), ctx.Err())
		}
		return err
	})
}
