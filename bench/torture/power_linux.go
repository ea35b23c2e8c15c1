package torture

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/bench/launch"
)

// A node's disk is an ext4 file system in an image, because that can lose power. The image is a
// file in shared memory, so that synced writes take little time. Large images would not fit there.

const (
	smallImages, largeImages = "/dev/shm", "/var/tmp"
	// ext4Shutdown ends a file system without writing anything, not even its log.
	ext4Shutdown, withoutLog = 0x8004587d, 2
	// fsFreeze makes all writes hang until fsThaw.
	fsFreeze, fsThaw = 0xc0045877, 0xc0045878
)

// imageOf returns the path of the image behind a disk.
func imageOf(disk string) string {
	large := filepath.Join(largeImages, imageName(disk))
	if _, err := os.Stat(large); err == nil {
		return large
	}
	return filepath.Join(smallImages, imageName(disk))
}

func imageName(disk string) string {
	return fmt.Sprintf("anode-torture-%s-%s", filepath.Base(filepath.Dir(disk)), filepath.Base(disk))
}

// makeImage creates an empty disk.
func makeImage(disk string, size int64) error {
	image := imageOf(disk)
	if size > largestInMemory {
		image = filepath.Join(largeImages, imageName(disk))
	}
	if err := os.WriteFile(image, nil, 0o600); err != nil {
		return err
	}
	if err := os.Truncate(image, size); err != nil {
		return err
	}
	if err := launch.Run("mkfs.ext4", exec.Command("mkfs.ext4", "-q", "-F", "-m", "0", image)); err != nil {
		return err
	}
	return mountImage(disk)
}

func mountImage(disk string) error {
	return launch.Run("mount an image", exec.Command("mount", "-o", "loop", imageOf(disk), disk))
}

// cutPower makes a disk lose everything that is not synced. From then on, all access fails.
func cutPower(disk string) error { return controlDisk(disk, ext4Shutdown, withoutLog) }

// cutPowerAfter is cutPower for a disk on which all writes have hung for a time, unless that is 0.
// These writes then fail.
func cutPowerAfter(disk string, stall time.Duration) error {
	if stall == 0 {
		return cutPower(disk)
	}
	f, err := os.Open(disk) // it cannot be opened without power
	if err != nil {
		return err
	}
	defer f.Close()
	if err := control(f, fsFreeze, 0); err != nil {
		return err
	}
	time.Sleep(stall)
	return errors.Join(control(f, ext4Shutdown, withoutLog), control(f, fsThaw, 0))
}

func controlDisk(disk string, request uint, argument int) error {
	f, err := os.Open(disk)
	if err != nil {
		return err
	}
	defer f.Close()
	return control(f, request, argument)
}

func control(disk *os.File, request uint, argument int) error {
	return os.NewSyscallError("ioctl of "+disk.Name(), unix.IoctlSetPointerInt(int(disk.Fd()), request, argument))
}

// restorePower mounts a disk again whose power was cut. No process may use it.
//
// Any other program of the machine may have kept the mount in a private namespace. Then the image
// would bring back the file system that was shut down, so a copy takes its place.
func restorePower(disk string) error {
	if err := unix.Unmount(disk, 0); err != nil {
		return fmt.Errorf("unmount %s: %w", disk, err)
	}
	image := imageOf(disk)
	loops, err := exec.Command("losetup", "--associated", image).Output()
	if err != nil {
		return fmt.Errorf("losetup: %w", err)
	}
	if len(loops) > 0 {
		if err := launch.Run("copy an image", exec.Command("cp", "--sparse=always", image, image+".new")); err != nil {
			return err
		}
		if err := os.Rename(image+".new", image); err != nil {
			return err
		}
	}
	return mountImage(disk)
}

// share makes mounts below a directory appear and disappear in the namespaces of processes that
// start later. Otherwise a process of a client would keep the disks of the nodes mounted.
func share(dir string) error {
	return errors.Join(unix.Mount(dir, dir, "", unix.MS_BIND, ""), unix.Mount("", dir, "", unix.MS_SHARED, ""))
}
