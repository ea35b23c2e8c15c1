package main_test

import (
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// terminal is a program on a terminal of 80x24.
type terminal struct {
	t      *testing.T
	master *os.File
	cmd    *exec.Cmd
	output chan string
	seen   string
}

func (s *session) onTerminal(args ...string) *terminal {
	s.t.Helper()
	return s.onTerminalWith(os.O_RDWR, args...)
}

func (s *session) onTerminalWith(access int, args ...string) *terminal {
	s.t.Helper()
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	if errors.Is(err, fs.ErrNotExist) {
		s.t.Skip("this system has no terminals:", err)
	}
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { master.Close() })
	fd := int(master.Fd())
	number, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	if err != nil {
		s.t.Fatal(err)
	}
	if err := unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0); err != nil {
		s.t.Fatal(err)
	}
	if err := unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Row: 24, Col: 80}); err != nil {
		s.t.Fatal(err)
	}
	tty, err := os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), access|syscall.O_NOCTTY, 0)
	if err != nil {
		s.t.Fatal(err)
	}
	defer tty.Close()
	cmd := exec.CommandContext(s.t.Context(), binary, args...)
	cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = append(s.env, "TERM=xterm", "NO_COLOR="), tty, tty, tty
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: access == os.O_RDWR}
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	term := &terminal{t: s.t, master: master, cmd: cmd, output: make(chan string, 1000)}
	go func() {
		defer close(term.output)
		b := make([]byte, 4096)
		for {
			n, err := master.Read(b)
			if err != nil {
				return // the program has ended
			}
			term.output <- string(b[:n])
		}
	}()
	return term
}

// shows waits until the program has written a text since the last call.
func (m *terminal) shows(want string) {
	m.t.Helper()
	limit := time.After(patience)
	for !strings.Contains(m.seen, want) {
		select {
		case more, ok := <-m.output:
			if m.seen += more; !ok {
				m.t.Fatalf("it ended before it showed %q: %q", want, m.seen)
			}
		case <-limit:
			m.t.Fatalf("it does not show %q: %q", want, m.seen)
		}
	}
	_, m.seen, _ = strings.Cut(m.seen, want)
}

func (m *terminal) types(keys string) {
	if _, err := m.master.WriteString(keys); err != nil {
		m.t.Fatal(err)
	}
}

// ends waits for the end of the program, with exit code 0.
func (m *terminal) ends() {
	m.t.Helper()
	for more := range m.output {
		m.seen += more
	}
	if err := m.cmd.Wait(); err != nil {
		m.t.Errorf("%v: %q", err, m.seen)
	}
}

func TestTopOnATerminal(t *testing.T) {
	t.Parallel()
	s := newSession(t)
	for _, key := range []string{"q", "\x03"} {
		top := s.onTerminal("top")
		top.shows("\x1b[?1049h")
		top.shows("q: quit")
		top.shows("CONFL/S")
		top.types("x")
		top.shows("q: quit") // again
		top.types(key)
		top.shows("\x1b[?25h\x1b[?1049l")
		top.ends()
	}
	top := s.onTerminal("top")
	top.shows("q: quit")
	if err := top.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	top.shows("\x1b[?25h\x1b[?1049l")
	top.ends()
}

func TestShellOnATerminal(t *testing.T) {
	t.Parallel()
	s := newSession(t)
	shell := s.onTerminal("shell")
	shell.shows("anode> ")
	shell.types("put fruit/apple 5; put fruit/pear 'two pears'\r")
	shell.shows("anode> ")
	shell.types("ge\tfru\ta\t\r") // get fruit/apple
	shell.shows("5\r\n")
	shell.shows("anode> ")
	shell.types("get fruit/\t")
	shell.shows("fruit/apple  fruit/pear")
	shell.types("\x03") // drops the line, and not the shell
	shell.shows("anode> ")
	shell.types("get fruit/fig\r")
	shell.shows("anode: not found: \"fruit/fig\"")
	shell.shows("anode> ")
	shell.types("begin\r")
	shell.shows("anode (transaction)> ")
	shell.types("add fruit/apple 1\r")
	shell.shows("fruit/apple\t6")
	shell.shows("anode (transaction)> ")
	s.want(0, "", "", "put", "fruit/apple", "100")
	shell.types("commit\r")
	shell.shows("another transaction has changed fruit/apple since this transaction read it, and nothing was committed: begin again")
	shell.shows("anode> ")
	shell.types("\x1b[A\x1b[A\x1b[A\r") // three lines up: begin
	shell.shows("anode (transaction)> ")
	shell.types("\x04")
	shell.shows("The open transaction is rolled back.")
	shell.ends()
	s.want(0, "100\n", "", "get", "fruit/apple")
}

// If a command of a pasted transaction fails, the others do not run on their own.
func TestFailedTransactionOnATerminal(t *testing.T) {
	t.Parallel()
	s := newSession(t)
	s.want(0, "", "", "put", "greeting", "hello")
	shell := s.onTerminal("shell")
	for _, mistake := range []string{"add greeting 1", "ad greeting 1", "put greeting 'hi"} {
		shell.shows("anode> ")
		for _, line := range []string{"begin", "put before 1", mistake, "put orphan 1", "begin", "ad", "commit"} {
			shell.types(line + "\r")
		}
		shell.shows("; the transaction is rolled back")
		for range 3 {
			shell.shows("the transaction has failed: commands are ignored until commit or rollback")
		}
		shell.shows("the transaction has failed and is rolled back: nothing was changed")
	}
	shell.shows("anode> ")
	shell.types("begin; add greeting 1; put orphan 1; commit\r")
	shell.shows("anode> ")
	shell.types("begin; add greeting 1\r")
	shell.shows("anode (failed transaction)> ")
	shell.types("rollback\r")
	shell.shows("anode> ")
	shell.types("scan\r")
	shell.shows("\ngreeting\thello\r\n")
	shell.types("exit\r")
	shell.ends()
	s.want(0, "greeting\thello\n", "", "scan")
}

// The state of a shard has a colour on a terminal alone.
func TestStatusOnATerminal(t *testing.T) {
	t.Parallel()
	s := newSession(t)
	s.ready()
	status := s.onTerminal("status")
	status.shows("ok: ")
	status.ends()
}

func TestShellEndsIfItCannotRead(t *testing.T) {
	t.Parallel()
	shell := newSession(t).onTerminalWith(os.O_WRONLY, "shell")
	shell.shows(syscall.EBADF.Error())
	for more := range shell.output {
		if shell.seen += more; strings.Contains(shell.seen, "anode") {
			t.Fatalf("it goes on: %.200q", shell.seen)
		}
	}
	if err := shell.cmd.Wait(); shell.cmd.ProcessState.ExitCode() != 1 {
		t.Errorf("%v, want exit code 1", err)
	}
}

// Only the end of its own input ends the shell. A marked paste is no error.
func TestShellOutlivesTheEOFOfACommand(t *testing.T) {
	t.Parallel()
	hangsUp := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer hangsUp.Close()
	shell := newSession(t).onTerminal("shell")
	shell.shows("anode> ")
	shell.types("status --admin " + hangsUp.URL + "\r")
	shell.shows("EOF")
	shell.shows("anode> ")
	shell.types("\x1b[200~exit\r\x1b[201~")
	shell.ends()
}
