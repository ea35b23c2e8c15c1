package netns

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"golang.org/x/sys/unix"
)

// The caller's goroutine can run on any thread. A process without the right keeps its priority.
func TestRealTimeIsForAllThreads(t *testing.T) {
	t.Cleanup(func() { _ = setRealTime(false) }) // the test reports its errors
	for _, want := range []uint32{unix.SCHED_RR, unix.SCHED_NORMAL} {
		threads := threadsOf(os.Getpid())
		err := setRealTime(want == unix.SCHED_RR)
		if errors.Is(err, unix.EPERM) {
			want = unix.SCHED_NORMAL
		} else if err != nil {
			t.Fatal(err)
		}
		for _, thread := range threads {
			id, _ := strconv.Atoi(filepath.Base(thread))
			attr, err := unix.SchedGetAttr(id, 0)
			if errors.Is(err, unix.ESRCH) {
				continue
			}
			if err != nil || attr.Policy != want {
				t.Errorf("thread %d has %+v, want policy %d: %v", id, attr, want, err)
			}
		}
	}
}
