package child

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"

	"golang.org/x/sys/unix"
)

// executable returns the running program, even if an upgrade has replaced its file.
func executable() (string, error) { return "/proc/self/exe", nil }

// start starts a child without the capabilities of its parent. If memory runs out, the system kills
// the child first.
func start(cmd *exec.Cmd) error {
	// Each thread has its own ambient capabilities. They matter only to programs that it starts.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	// This fails only on systems without ambient capabilities.
	_ = unix.Prctl(unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_CLEAR_ALL, 0, 0, 0)
	if err := cmd.Start(); err != nil {
		return err
	}
	_ = os.WriteFile(fmt.Sprintf("/proc/%d/oom_score_adj", cmd.Process.Pid), []byte("1000"), 0)
	return nil
}
