package opendir

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func opened(t *testing.T, path string) *Dir {
	d, err := OpenLocked(path)
	must(t, err)
	t.Cleanup(d.Close)
	must(t, d.Check())
	return d
}

func wantMoved(t *testing.T, d *Dir, says string) {
	t.Helper()
	err := d.Check()
	if !errors.As(err, new(MovedError)) || runtime.GOOS == "linux" && !strings.Contains(err.Error(), says) {
		t.Errorf("%v, want %q", err, says)
	}
}

func TestARemovedDirectoryIsCreatedAndLockedAgain(t *testing.T) {
	top := filepath.Join(t.TempDir(), "top")
	path := filepath.Join(top, "data")
	d := opened(t, path)
	must(t, os.RemoveAll(top))
	if err := d.Check(); !errors.Is(err, ErrRemoved) {
		t.Fatal(err)
	}
	if d.Recreate(false) == nil {
		t.Error("a parent was created")
	}
	other := opened(t, path)
	if err := d.Recreate(true); !errors.Is(err, ErrLocked) {
		t.Errorf("the directory of another process was taken: %v", err)
	}
	other.Close()
	must(t, os.RemoveAll(top), d.Recreate(true), d.Check())
	if _, err := OpenLocked(path); !errors.Is(err, ErrLocked) {
		t.Errorf("the new directory is not locked: %v", err)
	}
}

func TestCheckSaysWhereTheDirectoryIs(t *testing.T) {
	top, err := filepath.EvalSymlinks(t.TempDir())
	must(t, err)
	at := func(name string) string { return filepath.Join(top, name) }
	d := opened(t, at("a/data"))
	must(t, os.Rename(at("a"), at("b")))
	wantMoved(t, d, "was renamed to "+at("b/data"))
	must(t, os.MkdirAll(at("a/data"), 0o700))
	wantMoved(t, d, "was renamed to "+at("b/data"))
	must(t, os.RemoveAll(at("a")), os.Rename(at("b"), at("a")), d.Check())

	must(t, os.Mkdir(at("disk"), 0o700), os.Symlink(at("disk"), at("link")))
	d = opened(t, at("link"))
	must(t, os.Remove(at("link")), os.Symlink(at("a"), at("link")))
	wantMoved(t, d, "restore the symbolic link")
}
