package torture

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/anodekv/anode/internal/fsync"
)

// newDisk returns an empty disk that can lose power.
func newDisk(t *testing.T) string {
	if os.Getenv("ANODE_BPF_REQUIRED") != "1" {
		t.Skip("make bpf-test does it")
	}
	dir, err := makeDisks(fmt.Sprintf("p%d", os.Getpid()), 1, diskBytes)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := dropDisks(dir); err != nil {
			t.Error(err)
		}
	})
	return filepath.Join(dir, "n0")
}

// A power loss does not bring back the file that has filled a disk.
func TestEmptiedDiskStaysEmpty(t *testing.T) {
	disk := newDisk(t)
	if err := errors.Join(fillDisk(disk, 0), fsync.Dir(disk), emptyDisk(disk), cutPower(disk), restorePower(disk)); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(disk, filler)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the disk is full again: %v", err)
	}
}

// A disk keeps what was synced before its power was cut, and nothing else.
func TestPowerCutLosesWhatIsNotSynced(t *testing.T) {
	disk := newDisk(t)
	for _, name := range []string{"synced", "unsynced"} {
		f, err := os.Create(filepath.Join(disk, name))
		if err != nil {
			t.Fatal(err)
		}
		if name == "synced" {
			err = f.Sync()
		}
		if err := errors.Join(err, f.Close()); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(cutPower(disk), restorePower(disk)); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(disk, "synced")); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(filepath.Join(disk, "unsynced")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("an unsynced file is still there: %v", err)
	}
}

// A disk works again after a power loss, although another program has kept its mount.
func TestPowerReturnsBesideAPrivateNamespace(t *testing.T) {
	disk := newDisk(t)
	other := exec.Command("cat")
	other.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	in, err := other.StdinPipe()
	if err := errors.Join(err, other.Start()); err != nil {
		t.Fatal(err)
	}
	err = errors.Join(cutPower(disk), restorePower(disk), os.WriteFile(filepath.Join(disk, "file"), nil, 0o600))
	if err := errors.Join(err, in.Close(), other.Wait()); err != nil {
		t.Error(err)
	}
}
