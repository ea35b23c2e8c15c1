package fsync

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
)

func TestTheParentOfEachNewDirectoryIsSynced(t *testing.T) {
	top := t.TempDir()
	var synced []string
	record := func(dir string) error {
		synced = append(synced, dir)
		return Dir(dir)
	}
	path := filepath.Join(top, "a", "b")
	for range 2 { // the second time nothing is new
		if err := mkdirAll(path+"/", record); err != nil {
			t.Fatal(err)
		}
	}
	if want := []string{filepath.Join(top, "a"), top}; !slices.Equal(synced, want) {
		t.Errorf("synced %q, want %q", synced, want)
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o700 {
		t.Error(info, err)
	}
	fails := func(string) error { return syscall.EIO }
	if err := mkdirAll(filepath.Join(top, "c"), fails); !errors.Is(err, syscall.EIO) {
		t.Errorf("a sync has failed: %v", err)
	}
}
