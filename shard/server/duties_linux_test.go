package server

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// Replicas come and go while the data directory is moved or unmounted. Its path then leads into
// another directory, which can be on the wrong disk, or hold the only copy of another node.
func TestSlowDutiesWaitForTheDataDirectory(t *testing.T) {
	t.Parallel()
	for _, story := range []func(*testing.T) string{deleteWhileAway, sweepWhileAway, startWhileAway} {
		if wrong := story(t); wrong != "" {
			t.Error(wrong)
		}
	}
}

func deleteWhileAway(t *testing.T) (wrong string) {
	n, _ := startAndMove(t)
	theirs := filepath.Join(n.cfg.DataDir, "promise-1")
	n.must(os.WriteFile(theirs, []byte("theirs"), 0o600))
	err := n.deleteReplica(n.hosted.find(1))
	if text, _ := os.ReadFile(theirs); string(text) != "theirs" {
		return "their promise is deleted"
	}
	if err == nil || !strings.Contains(err.Error(), "move it back") {
		return fmt.Sprint("the deletion reports ", err)
	}
	return ""
}

func sweepWhileAway(t *testing.T) (wrong string) {
	n, _ := startAndMove(t)
	theirs := JournalDir(n.cfg.DataDir, 1) + ".left"
	n.must(os.Mkdir(theirs, 0o700))
	k := keeper{n: n.Node, discardedAt: time.Now()}
	k.sweep()
	if _, err := os.Stat(theirs); err != nil || k.discardedAt.IsZero() {
		return "the other directory is swept in place of the node's own"
	}
	return ""
}

func startWhileAway(t *testing.T) (wrong string) {
	n, moveBack := startAndMove(t)
	n.hosted.end(n.hosted.find(1), &n.problems)
	says := "cannot start its replica, and tries again: " + n.cfg.DataDir + " was renamed"
	for !strings.Contains(fmt.Sprint(n.problems.Open()), says) {
		if files, _ := os.ReadDir(n.cfg.DataDir); len(files) > 0 {
			return fmt.Sprint("the other directory has ", files)
		}
		n.must(n.ctx.Err())
		time.Sleep(10 * time.Millisecond)
	}
	moveBack()
	for s := n.hosted.find(1); s == nil || s.task.Load() == nil; s = n.hosted.find(1) {
		n.must(n.ctx.Err())
		time.Sleep(10 * time.Millisecond)
	}
	return ""
}
