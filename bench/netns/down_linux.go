package netns

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

const (
	// stopTime is how long the processes of a lab may take to end after SIGTERM.
	stopTime = 3 * time.Second
	// endTime is how long a node may take to stop, and a killed process to disappear. On an
	// overloaded machine it takes seconds, and longer with a CPU limit.
	endTime = 20 * time.Second
)

// Down removes a lab completely: processes, cgroups, namespaces, files. It also removes what an
// interrupted [Up] has left. It returns [ErrNone] if there is nothing.
func Down(ctx context.Context, name string) error {
	if err := check(name); err != nil {
		return err
	}
	lock, err := lockRemovals()
	if err != nil {
		return err
	}
	defer lock.Close()
	return remove(ctx, name)
}

// lockRemovals waits until no other process removes a lab, and keeps them waiting until the file is
// closed. Otherwise two of them could remove the same lab, or one a new lab that has its name.
func lockRemovals() (*os.File, error) {
	if err := os.MkdirAll(runDir, 0o700); err != nil {
		return nil, err
	}
	dir, err := os.Open(runDir)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(dir.Fd()), syscall.LOCK_EX); err != nil {
		return nil, errors.Join(fmt.Errorf("lock %s: %w", runDir, err), dir.Close())
	}
	return dir, nil
}

// remove is [Down] for a caller that has called [lockRemovals].
func remove(ctx context.Context, name string) error {
	spaces, err := namespaces(name)
	if err != nil {
		return err
	}
	if _, err := os.Stat(dirOf(name)); err != nil && len(spaces) == 0 {
		return fmt.Errorf("%w: %s", ErrNone, name)
	}
	if err := stop(ctx, processes(ctx, name, spaces)); err != nil {
		return err
	}
	failed := []error{dropGroups(name)}
	for _, space := range spaces {
		if own(space) { // the caller's namespace remains, and must not keep a dead interface
			_ = ip(ctx, space, "link del eth0\n") // may not exist yet
		}
		failed = append(failed, ip(ctx, "", "netns del "+space+"\n"))
	}
	return errors.Join(append(failed, unmountBPF(name), os.RemoveAll(dirOf(name)))...)
}

// processes returns the processes that the lab has recorded, and those that run in its namespaces,
// because a lab may have been killed before it could record them. The caller and its children are
// not included.
func processes(ctx context.Context, name string, spaces []string) (all []Process) {
	if s, err := readState(name); err == nil { // continue with the others if a file cannot be read
		for _, n := range s.Nodes {
			if n.Process != nil && n.Process.runs() {
				all = append(all, *n.Process)
			}
		}
	}
	for _, space := range spaces {
		if own(space) {
			continue
		}
		out, _ := exec.CommandContext(ctx, "ip", "netns", "pids", space).Output() // fails for ended processes
		for field := range strings.FieldsSeq(string(out)) {
			pid, err := strconv.Atoi(field)
			if err != nil || pid == os.Getpid() {
				continue
			}
			if p, err := observe(pid); err == nil {
				all = append(all, *p)
			}
		}
	}
	return all
}

func stop(ctx context.Context, all []Process) error {
	limits := map[syscall.Signal]time.Duration{syscall.SIGTERM: stopTime, syscall.SIGKILL: endTime}
	for _, signal := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL} {
		for _, p := range all {
			if p.runs() {
				_ = syscall.Kill(p.PID, signal) // may have ended
				_ = syscall.Kill(p.PID, syscall.SIGCONT)
			}
		}
		if gone(ctx, all, limits[signal]) {
			return nil
		}
	}
	return fmt.Errorf("some of the lab's processes do not end: %v", all)
}

// gone waits until all processes have ended.
func gone(ctx context.Context, all []Process, limit time.Duration) bool {
	for until := time.Now().Add(limit); time.Now().Before(until) && ctx.Err() == nil; time.Sleep(5 * time.Millisecond) {
		if !slices.ContainsFunc(all, func(p Process) bool { return p.runs() }) {
			return true
		}
	}
	return false
}

// Sweep removes the labs whose owners have ended without doing so.
func Sweep(ctx context.Context) error {
	if _, err := os.Stat(runDir); os.IsNotExist(err) {
		return nil
	}
	lock, err := lockRemovals()
	if err != nil {
		return err
	}
	defer lock.Close()
	entries, err := lock.ReadDir(-1)
	for _, e := range entries {
		s, broken := readState(e.Name())
		if broken == nil && s.Owner != nil && !s.Owner.runs() {
			err = errors.Join(err, remove(ctx, s.Config.Name))
		}
	}
	return err
}
