package fsync

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// mergerfs syncs no directories. A file is replaced there, and then the ext4 below it is shut down
// without a flush of its journal, as by a power loss.
func TestSlowARenameOnFUSEIsDurable(t *testing.T) {
	const pathVariable = "FSYNC_TEST_REPLACE"
	if path := os.Getenv(pathVariable); path != "" {
		if err := (File{Path: path}).Replace([]byte("replaced")); err != nil {
			t.Fatal(err)
		}
		return
	}
	if _, err := os.Stat("/dev/fuse"); err != nil {
		t.Skip(err)
	}
	if os.Geteuid() != 0 && os.Getenv("ANODE_BPF_REQUIRED") != "1" {
		t.Skip("only root can mount")
	}
	for _, tool := range []string{"mergerfs", "xfs_io"} {
		if _, err := exec.LookPath(tool); err != nil && os.Getenv("CI") == "" {
			t.Skip(err)
		}
	}
	const script = `
		mkdir disk fuse
		truncate -s 64M image
		mkfs.ext4 -q image
		mount -o loop,commit=600 image disk
		mergerfs -o minfreespace=1M "$PWD/disk" fuse
		"$0" -test.run "$1"
		xfs_io -x -c shutdown disk
		umount fuse
		until umount disk; do ((SECONDS < 60)); sleep 0.05; done
		mount -o loop image disk
		cat disk/file`
	cmd := exec.CommandContext(t.Context(), "unshare", "--pid", "--mount", "--fork", "--kill-child", "bash", "-ec", script, os.Args[0], t.Name())
	cmd.Dir, cmd.Env = t.TempDir(), append(os.Environ(), pathVariable+"=fuse/file")
	if out, err := cmd.CombinedOutput(); err != nil || !strings.HasSuffix(string(out), "replaced") {
		t.Errorf("%v:\n%s", err, out)
	}
}
