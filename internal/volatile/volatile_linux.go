package volatile

import (
	"fmt"
	"path/filepath"
	"slices"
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
	dir, device := nearest(dir)
	if kind := memoryKind(dir); kind != "" {
		return kind
	}
	mounts, _ := procfs.GetMounts() // without /proc nothing more is known
	number := fmt.Sprintf("%d:%d", unix.Major(device), unix.Minor(device))
	i := slices.IndexFunc(mounts, func(m *procfs.MountInfo) bool { return m.MajorMinorVer == number })
	if i < 0 {
		return ""
	}
	return mountKind(mounts[i])
}

// nearest returns the directory, or the nearest one above it that exists, and its device.
func nearest(dir string) (path string, device uint64) {
	var s unix.Stat_t
	for unix.Stat(dir, &s) != nil && dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
	}
	return dir, s.Dev
}

func memoryKind(dir string) string {
	var s unix.Statfs_t
	if unix.Statfs(dir, &s) != nil {
		return ""
	}
	return inMemory[uint32(s.Type)]
}

// mountKind looks at what a file system is built on.
func mountKind(m *procfs.MountInfo) string {
	if strings.HasPrefix(m.Source, "/dev/zram") || strings.HasPrefix(m.Source, "/dev/ram") {
		return "the RAM disk " + m.Source
	}
	if m.FSType != "overlay" {
		return ""
	}
	// Versions of Linux show the option in two ways.
	if _, set := m.SuperOptions["volatile"]; set || m.SuperOptions["fsync"] == "volatile" {
		return "a volatile overlay"
	}
	// The upper directory takes the writes. A container cannot see it.
	if upper := memoryKind(m.SuperOptions["upperdir"]); upper != "" {
		return "an overlay on " + upper
	}
	return ""
}
