package server

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestTheStatusWaitsForNoDisk(t *testing.T) {
	if wrong := waitsForDisk(t, time.Minute); wrong != "" {
		t.Error(wrong)
	}
}

// waitsForDisk asks for the status while a read hangs, because its file is a pipe.
func waitsForDisk(t *testing.T, limit time.Duration) string {
	cfg := lonely()
	cfg.DataDir = t.TempDir()
	path := filepath.Join(cfg.DataDir, "backup-once")
	if err := unix.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	n, err := Start(context.Background(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer n.Stop()
	pipe, err := os.OpenFile(path, os.O_WRONLY, 0) // this waits for the node's read
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = os.Remove(path), pipe.Close() }()
	free := make(chan int64, 1)
	go func() { free <- n.Describe(t.Context()).DiskFree }()
	select {
	case bytes := <-free:
		if bytes < 0 {
			return "the free room is not known"
		}
		return ""
	case <-time.After(limit):
		return "no status"
	}
}
