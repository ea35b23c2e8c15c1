package volatile

import (
	"cmp"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// inMemory has the names of the file systems without a disk, by their magic numbers.
var inMemory = map[uint32]string{
	unix.TMPFS_MAGIC:     "a tmpfs",
	unix.RAMFS_MAGIC:     "a ramfs",
	unix.HUGETLBFS_MAGIC: "a hugetlbfs",
}

// Kind names the file system of a directory if a power loss takes what was synced there, as in "a
// tmpfs". Otherwise it returns "". The directory need not exist yet.
func Kind(dir string) string {
	dir = nearest(dir)
	if kind := memoryKind(dir); kind != "" {
		return kind
	}
	mounts, _ := procfs.GetMounts() // without /proc nothing more is known
	own := mountOf(dir, mounts)
	if own == nil {
		return ""
	}
	return cmp.Or(mountKind(own), kindBelow(dir, own.FSType, mounts))
}

// nearest returns the directory, or the nearest one above it that exists.
func nearest(dir string) string {
	var s unix.Stat_t
	for unix.Stat(dir, &s) != nil && dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
	}
	return dir
}

// mountOf returns the mount that has a directory, or nil. Older kernels tell only the device, which
// on btrfs is not that of the mount.
func mountOf(dir string, mounts []*procfs.MountInfo) *procfs.MountInfo {
	var s unix.Stat_t
	if unix.Stat(dir, &s) != nil {
		return nil
	}
	device := fmt.Sprintf("%d:%d", unix.Major(s.Dev), unix.Minor(s.Dev))
	var x unix.Statx_t
	named := unix.Statx(unix.AT_FDCWD, dir, 0, unix.STATX_MNT_ID, &x) == nil && x.Mask&unix.STATX_MNT_ID != 0
	for _, m := range mounts {
		if named && uint64(m.MountID) == x.Mnt_id || !named && m.MajorMinorVer == device {
			return m
		}
	}
	return nil
}

func memoryKind(dir string) string {
	var s unix.Statfs_t
	if unix.Statfs(dir, &s) != nil {
		return ""
	}
	return inMemory[uint32(s.Type)]
}

// mountKind looks at the device and the options of a mount.
func mountKind(m *procfs.MountInfo) string {
	if strings.HasPrefix(m.Source, "/dev/zram") || strings.HasPrefix(m.Source, "/dev/ram") {
		return "the RAM disk " + m.Source
	}
	// Versions of Linux show the option in two ways.
	if _, set := m.SuperOptions["volatile"]; m.FSType == "overlay" && (set || m.SuperOptions["fsync"] == "volatile") {
		return "a volatile overlay"
	}
	return ""
}

// unescape restores a path from mountinfo.
var unescape = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`).Replace

// kindBelow looks at the file system to which an overlay or FUSE passes its writes.
//
// The options of the mount are no help: they can have a relative path, or none. But such a layer
// reports the capacity of the file system below it, so this looks for memory of exactly that
// capacity. A container cannot see the mounts of its host.
func kindBelow(dir, fsType string, mounts []*procfs.MountInfo) string {
	own, known := capacityOf(dir)
	var layer string
	switch {
	case known && fsType == "overlay":
		layer = "an overlay on "
	case known && strings.HasPrefix(fsType, "fuse.") && own.blocks > 0: // many daemons report nothing
		layer = "a FUSE file system on "
	default:
		return ""
	}
	for _, m := range mounts {
		kind := mountKind(m)
		if m.FSType == "tmpfs" || m.FSType == "ramfs" {
			kind = "a " + m.FSType
		}
		if kind == "" || m.FSType == "overlay" { // no overlay takes the writes of another
			continue
		}
		path := unescape(m.MountPoint)
		// A later mount at the same path hides this one.
		if below, known := capacityOf(path); known && below == own && mountOf(path, mounts) == m {
			return layer + kind
		}
	}
	return ""
}

// capacity is the part of a file system's statistics that its use does not change.
type capacity struct{ blocks, files uint64 }

func capacityOf(dir string) (c capacity, known bool) {
	var s unix.Statfs_t
	err := unix.Statfs(dir, &s)
	return capacity{s.Blocks, s.Files}, err == nil
}
