package fsync

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// onlyFile checks a file, and that its directory has no other.
func onlyFile(t *testing.T, path, content string, perm os.FileMode) {
	t.Helper()
	if got, err := os.ReadFile(path); err != nil || string(got) != content {
		t.Errorf("the file has %q (%v), want %q", got, err, content)
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != perm {
		t.Errorf("the file is %v (%v), want the mode %v", info, err, perm)
	}
	if all, err := os.ReadDir(filepath.Dir(path)); err != nil || len(all) != 1 {
		t.Errorf("the directory has %v (%v)", all, err)
	}
}

func TestAFailedWriteLeavesTheOldContent(t *testing.T) {
	f := File{Path: filepath.Join(t.TempDir(), "file")}
	if err := errors.Join(os.WriteFile(f.Path+".new", []byte("left by a crash"), 0o600), f.Replace([]byte("old"))); err != nil {
		t.Fatal(err)
	}
	err := f.ReplaceWith(func(out *os.File) error {
		_, err := out.WriteString("ne")
		return errors.Join(err, syscall.ENOSPC)
	})
	if !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("the disk is full: %v", err)
	}
	onlyFile(t, f.Path, "old", 0o600)
}

func TestTwoWritersReplaceASharedFile(t *testing.T) {
	f := File{Path: filepath.Join(t.TempDir(), "file"), Shared: true}
	if err := f.ReplaceWith(func(out *os.File) error {
		_, err := out.WriteString("slow")
		return errors.Join(err, f.Replace([]byte("quick")))
	}); err != nil {
		t.Fatal(err)
	}
	onlyFile(t, f.Path, "slow", 0o644)
}
