// Package child runs a command of this program as a child process, and restarts it when it ends.
//
// The child gets a listening socket as descriptor 3, and its settings on standard input. So it
// needs no permissions to read files, and no secret shows in its arguments. Its standard input ends
// with the parent, even if the parent is killed.
package child

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"net"
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/anodekv/anode/internal/wait"
)

const (
	// The pause before a restart doubles from firstPause to maxPause while the child keeps failing.
	firstPause = 100 * time.Millisecond
	maxPause   = 5 * time.Second
	// stopWait is how long a child may take to stop before it is killed.
	stopWait = 5 * time.Second
)

// Process describes a child.
type Process struct {
	// Name is for the log.
	Name string
	Args []string
	// Settings are passed as JSON.
	Settings any
	// Socket stays open between two children, so new connections wait for the next one.
	Socket *os.File
	Log    *slog.Logger
}

// Refuse lets the socket refuse connections until [Process.Listen], so that no client waits for a
// child that will not run soon. It keeps its address. Only Linux can do that.
func (p *Process) Refuse() {
	_ = p.control(func(fd int) error { return syscall.Shutdown(fd, syscall.SHUT_RD) })
}

// Listen lets connections wait for the child again.
func (p *Process) Listen() error {
	const backlog = math.MaxUint16 // the system lowers it to its limit
	if err := p.control(func(fd int) error { return syscall.Listen(fd, backlog) }); err != nil {
		return fmt.Errorf("open the port of %s: %w", p.Name, err)
	}
	return nil
}

func (p *Process) control(call func(fd int) error) error {
	raw, err := p.Socket.SyscallConn()
	if err != nil {
		return err
	}
	var failed error
	err = raw.Control(func(fd uintptr) { failed = call(int(fd)) })
	return errors.Join(err, failed)
}

// Supervise keeps the child running until the context ends. It returns when the child has ended,
// and closes the socket.
func (p *Process) Supervise(ctx context.Context) {
	defer p.Socket.Close()
	for pause := firstPause; ; pause = min(2*pause, maxPause) {
		began := time.Now()
		err := p.run(ctx)
		if time.Since(began) > maxPause {
			pause = firstPause
		}
		if !wait.Sleep(ctx, pause) {
			return
		}
		p.Log.Warn(p.Name+" has ended; starting it again", "error", err)
	}
}

func (p *Process) run(ctx context.Context) error {
	program, err := executable()
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, program, p.Args...)
	cmd.Args[0], cmd.Stderr, cmd.ExtraFiles = os.Args[0], os.Stderr, []*os.File{p.Socket}
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	cmd.Cancel, cmd.WaitDelay = stdin.Close, stopWait
	if err := start(cmd); err != nil {
		return err
	}
	if json.NewEncoder(stdin).Encode(p.Settings) != nil {
		_ = stdin.Close() // the child fails without settings, and Wait reports that
	}
	return cmd.Wait()
}

// Inherit is for the child. It reads the settings and returns the socket. stop is called when the
// parent has ended, or wants the child to stop.
func Inherit(settings any, stop func()) (net.Listener, error) {
	if err := json.NewDecoder(os.Stdin).Decode(settings); err != nil {
		return nil, fmt.Errorf("read the settings from the parent process: %w", err)
	}
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		stop()
	}()
	socket := os.NewFile(3, "socket")
	defer socket.Close()
	return net.FileListener(socket)
}
