// Package crash makes a crash end with SIGABRT. By default, a panic or a fatal error of Go exits
// with 2, which is an answer of anode: a key does not exist, or a check has failed.
package crash

import (
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"runtime/debug"
	"syscall"
)

// Abort makes every later crash of this process end with SIGABRT. A core file would have values and
// keys, so there is none unless GOTRACEBACK asks for it.
func Abort() {
	debug.SetTraceback("crash")
	if os.Getenv("GOTRACEBACK") != "crash" {
		_ = syscall.Setrlimit(syscall.RLIMIT_CORE, &syscall.Rlimit{}) // anybody may lower a limit
	}
}

// InChild runs the program again as a child, and returns the exit code that a shell would report.
// It is for the first process of a container, which cannot end by a signal of its own.
func InChild() (code int, err error) {
	program, err := os.Executable()
	if err != nil {
		return 0, err
	}
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT)
	defer signal.Stop(signals)
	child := &exec.Cmd{Path: program, Args: os.Args, Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr}
	if err := child.Start(); err != nil {
		return 0, fmt.Errorf("start %s: %w", program, err)
	}
	go func() { // it ends with the process
		for s := range signals {
			_ = child.Process.Signal(s) // it may have ended
		}
	}()
	_ = child.Wait() // its state says how it has ended
	if status, ok := child.ProcessState.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		return 128 + int(status.Signal()), nil
	}
	return child.ProcessState.ExitCode(), nil
}
