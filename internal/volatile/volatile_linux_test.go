package volatile

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/prometheus/procfs"
)

func TestDirectoriesInMemory(t *testing.T) {
	link := filepath.Join(t.TempDir(), "link")
	if err := os.Symlink("/dev/shm", link); err != nil {
		t.Fatal(err)
	}
	for _, dir := range []string{"/dev/shm", "/dev/shm/not/yet", link, link + "/data"} {
		if got := Kind(dir); got != "a tmpfs" {
			t.Errorf("%s is on %q", dir, got)
		}
	}
	t.Chdir("/dev/shm")
	if got := Kind("anode-data"); got != "a tmpfs" {
		t.Errorf("a relative path is on %q", got)
	}
}

func TestMounts(t *testing.T) {
	overlay := func(key, value string) procfs.MountInfo {
		return procfs.MountInfo{FSType: "overlay", Source: "overlay", SuperOptions: map[string]string{key: value}}
	}
	for _, c := range []struct {
		mount procfs.MountInfo
		want  string
	}{
		{overlay("volatile", ""), "a volatile overlay"},
		{overlay("fsync", "volatile"), "a volatile overlay"},
		{overlay("upperdir", "/only/on/the/host"), ""},
		{procfs.MountInfo{FSType: "ext4", Source: "/dev/zram0"}, "the RAM disk /dev/zram0"},
		{procfs.MountInfo{FSType: "ext4", Source: "/dev/nvme0n1p2"}, ""},
	} {
		if got := mountKind(&c.mount); got != c.want {
			t.Errorf("%+v: %q, want %q", c.mount, got, c.want)
		}
	}
}
