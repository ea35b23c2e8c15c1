package netns

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
)

// isolated marks a process that [Isolate] has started. Its value names the original namespace.
const isolated = "ANODE_LAB_ISOLATED"

// Isolate runs this program again in a new network namespace, which has only a loopback that is
// down, and returns its exit code. In that process, Isolate returns inside at once. Call it first:
// then all threads are in the new namespace, and the process can act as a lab's clients, see
// [Config.Here].
func Isolate() (inside bool, code int, err error) {
	if os.Getenv(isolated) != "" {
		return true, 0, nil
	}
	outside, err := network()
	if err != nil {
		return false, 1, err
	}
	// #nosec: the command is this program.
	c := exec.Command("/proc/self/exe", os.Args[1:]...)
	c.Args[0] = os.Args[0]
	c.Stdin, c.Stdout, c.Stderr = os.Stdin, os.Stdout, os.Stderr
	c.Env = append(os.Environ(), isolated+"="+outside)
	c.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	defer signal.Stop(signals)
	if err := c.Start(); err != nil {
		return false, 1, fmt.Errorf("a network namespace: %w", err)
	}
	go func() {
		for s := range signals {
			_ = c.Process.Signal(s) // the child handles the signals
		}
	}()
	err = c.Wait()
	if exit := new(exec.ExitError); errors.As(err, &exit) {
		return false, max(1, exit.ExitCode()), nil
	}
	return false, 0, err
}

// network identifies the network namespace of this process.
func network() (string, error) {
	return os.Readlink("/proc/self/ns/net")
}

// alone returns an error if this process's network namespace cannot be used for a lab's clients.
func alone() error {
	now, err := network()
	if before := os.Getenv(isolated); err == nil && (before == "" || before == now) {
		return errors.New("this process's network is not its own")
	}
	return err
}
