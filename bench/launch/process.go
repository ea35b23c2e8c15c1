// Package launch builds and starts the servers of tests, benchmarks and experiments.
package launch

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"
)

const (
	// stopTimeout is how long a server may take to stop before it is killed.
	stopTimeout = 10 * time.Second
	// stderrBytes is the size of the end of stderr that error messages show.
	stderrBytes = 4 << 10
	// statFields is the least that [Stat] returns. The last of these is the start time.
	statFields = 20
)

// Group is some servers and their directory. The zero value has neither.
type Group struct {
	Dir       string
	Processes []*Process
	env       []string // added to the environment of the servers
	unmount   func()   // frees a mount point in Dir; nil if there is none
}

// MakeDir creates the group's directory in another one, by default the temporary directory.
func (g *Group) MakeDir(parent, prefix string) (err error) {
	g.Dir, err = os.MkdirTemp(parent, prefix)
	return err
}

// DataDir is the path of a server's data directory.
func (g *Group) DataDir(server int) string { return filepath.Join(g.Dir, fmt.Sprint(server)) }

// SpawnWith writes a configuration file, and starts a server with its path as the last argument.
func (g *Group) SpawnWith(config, name, program string, args ...string) error {
	path := filepath.Join(g.Dir, fmt.Sprintf("n%d.yaml", len(g.Processes)))
	if err := os.WriteFile(path, []byte(config), 0o600); err != nil {
		return err
	}
	return g.Spawn(name, program, append(args, path)...)
}

// Remove stops all servers and deletes the directory.
func (g *Group) Remove() {
	var stopping sync.WaitGroup
	for _, p := range g.Processes {
		stopping.Go(func() { p.Stop(stopTimeout) })
	}
	stopping.Wait()
	if g.unmount != nil {
		g.unmount()
		g.unmount = nil
	}
	_ = os.RemoveAll(g.Dir) // does nothing without a directory
}

// Process is a running program. [Process.Hear] and [Process.Stop] need one from [Group.Spawn].
type Process struct {
	*os.Process
	Cmd    *exec.Cmd
	Ended  chan struct{} // closed when the process has ended and its log is complete
	err    error         // set before Ended is closed
	name   string
	stdin  io.WriteCloser
	lines  chan string // closed when the process has ended
	stderr tail
}

// Start starts a command as the caller has prepared it. If logBytes is positive, [Process.Log]
// keeps that much of the end of its standard error.
func Start(cmd *exec.Cmd, logBytes int) (*Process, error) {
	p := &Process{name: cmd.Path, Cmd: cmd}
	return p, p.start(logBytes, p.reap)
}

// Run runs a command to its end. An error begins with what, and has the command's output.
func Run(what string, cmd *exec.Cmd) error {
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", what, err, bytes.TrimSpace(out))
	}
	return nil
}

// start starts the process, and then a goroutine that must call reap.
func (p *Process) start(logBytes int, watch func()) error {
	if logBytes > 0 {
		p.Cmd.Stderr, p.stderr.limit = &p.stderr, logBytes
	}
	if err := p.Cmd.Start(); err != nil {
		return fmt.Errorf("start %s: %w", p.name, err)
	}
	p.Process, p.Ended = p.Cmd.Process, make(chan struct{})
	go watch()
	return nil
}

func (p *Process) reap() {
	p.err = p.Cmd.Wait()
	close(p.Ended)
}

// Spawn starts a server. Errors call it by the name. Its standard input stays open until it is
// stopped. On Linux the kernel kills it when this program ends.
func (g *Group) Spawn(name, program string, args ...string) (err error) {
	p := &Process{name: name, Cmd: exec.Command(program, args...), lines: make(chan string, 16)}
	p.Cmd.Env, p.Cmd.SysProcAttr = append(inherited(), g.env...), endWithParent()
	if p.stdin, err = p.Cmd.StdinPipe(); err != nil {
		return err
	}
	stdout, err := p.Cmd.StdoutPipe()
	if err != nil {
		return err
	}
	err = p.start(stderrBytes, func() {
		defer close(p.lines)
		for s := bufio.NewScanner(stdout); s.Scan(); {
			p.lines <- s.Text()
		}
		p.reap()
	})
	if err == nil {
		g.Processes = append(g.Processes, p)
	}
	return err
}

// Respawn starts a stopped server again, with the same arguments.
func (g *Group) Respawn(server int) error {
	old, last := g.Processes[server], len(g.Processes)
	if err := g.Spawn(old.name, old.Cmd.Path, old.Cmd.Args[1:]...); err != nil {
		return err
	}
	g.Processes[server] = g.Processes[last]
	g.Processes = g.Processes[:last]
	return nil
}

// Check returns an error if a server has ended.
func (g *Group) Check() error {
	for _, p := range g.Processes {
		if errors.Is(p.Signal(syscall.Signal(0)), os.ErrProcessDone) {
			return p.Explain(fmt.Errorf("%s has ended", p.name))
		}
	}
	return nil
}

// PID is the ID of the process.
func (p *Process) PID() int { return p.Pid }

// Explain adds the end of the server's standard error to an error.
func (p *Process) Explain(err error) error {
	return fmt.Errorf("%w; the end of its output: %s", err, cmp.Or(strings.TrimSpace(p.Log()), "none"))
}

// Hear waits for a line that begins with the word, and returns the rest of the line.
func (p *Process) Hear(ctx context.Context, word string) (string, error) {
	for {
		select {
		case line, ok := <-p.lines:
			if !ok {
				return "", p.Explain(fmt.Errorf("%s ended before it printed %q", p.name, word))
			}
			if first, rest, _ := strings.Cut(line, " "); first == word {
				return rest, nil
			}
		case <-ctx.Done():
			return "", fmt.Errorf("wait for %s to print %q: %w", p.name, word, ctx.Err())
		}
	}
}

// Wait waits until the process has ended, and returns the result of [exec.Cmd.Wait].
func (p *Process) Wait() error {
	<-p.Ended
	return p.err
}

// End sends a signal, and waits like [Process.Wait].
func (p *Process) End(signal os.Signal) error {
	_ = p.Signal(signal) // it may have ended
	return p.Wait()
}

// Stop terminates the process, and kills it after a timeout.
func (p *Process) Stop(timeout time.Duration) {
	_ = p.stdin.Close()
	_ = p.Signal(syscall.SIGTERM)
	kill := time.AfterFunc(timeout, func() { _ = p.Kill() })
	defer kill.Stop()
	for range p.lines {
		continue
	}
}

// tail is a writer that keeps the end of the output.
type tail struct {
	mu    sync.Mutex
	end   []byte
	limit int
}

func (t *tail) Write(b []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.end = append(t.end, b...)
	if len(t.end) > t.limit {
		t.end = bytes.Clone(t.end[len(t.end)-t.limit:])
	}
	return len(b), nil
}

// Log returns the end of the standard error so far.
func (p *Process) Log() string {
	p.stderr.mu.Lock()
	defer p.stderr.mu.Unlock()
	return string(p.stderr.end)
}

// Stat returns the fields of /proc/PID/stat from the third on, which is the state. The name of the
// program before it is in parentheses and may contain any character.
func Stat(pid int) ([]string, error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	fields := strings.Fields(string(b[bytes.LastIndexByte(b, ')')+1:]))
	if err == nil && len(fields) < statFields {
		err = fmt.Errorf("/proc/%d/stat has too few fields", pid)
	}
	return fields, err
}
