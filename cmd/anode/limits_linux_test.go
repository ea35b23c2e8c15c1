package main_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// endless repeats a text.
type endless struct {
	text string
	at   int
}

func (e *endless) Read(p []byte) (n int, _ error) {
	for n < len(p) {
		copied := copy(p[n:], e.text[e.at:])
		n, e.at = n+copied, (e.at+copied)%len(e.text)
	}
	return n, nil
}

func repeated(text string) io.Reader { return &endless{text: strings.Repeat(text, 1024)} }

// sixtyMB is a head, and then a text again and again.
func sixtyMB(head, text string) io.Reader {
	return io.MultiReader(strings.NewReader(head), io.LimitReader(repeated(text), 60e6))
}

// withLittleMemory returns a command that crashes if it maps more than 400 MB. Half of that is for
// what is mapped and hardly used, such as the stacks of threads.
func (s *session) withLittleMemory(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(s.t.Context(), "sh", append([]string{"-c", `ulimit -s 1024 && ulimit -d 400000 && exec "$0" "$@"`, binary}, args...)...)
	cmd.Env = append(s.env[:len(s.env):len(s.env)], "GOMAXPROCS=2")
	return cmd
}

func TestInputPastALimitIsRefused(t *testing.T) {
	t.Parallel()
	s, dir := newSession(t), t.TempDir()
	write := func(name, text string, size int64) string {
		path := filepath.Join(dir, name)
		succeeds(t, os.WriteFile(path, []byte(text), 0o600), os.Truncate(path, max(size, int64(len(text)))))
		return path
	}
	huge := write("backup.json", "", 3e9)
	var distinct strings.Builder
	for i := range 40_000 {
		fmt.Fprintf(&distinct, "k%d: 1\n", i)
	}
	many := strings.Repeat("x, ", 20_000)
	answers := func(body func() io.Reader) string {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.Copy(w, body()) }))
		t.Cleanup(server.Close)
		return server.URL
	}
	for _, c := range []struct {
		args string
		in   io.Reader
		want string
	}{
		{"txn", sixtyMB("", "get a\n"), "too many statements for one transaction: the limit is 524288"},
		{"txn", sixtyMB("get", " a"), "too many words: the limit is"},
		{"txn", sixtyMB("", "append a "+strings.Repeat("v", 200)+"\n"), "the values are too large for one transaction: the limit is"},
		{"txn", sixtyMB(`put a "`, "v"), "the word is too large: the limit is"},
		{"txn", sixtyMB("put a #", " b"), "put has no value"},
		{"txn", io.LimitReader(repeated("\x01"), 8e6), "unknown statement"},
		{"txn", repeated("#"), "the limit is 67108864 bytes"},
		{"shell", repeated("x"), "line 1: the line is too long: the limit is 67108864 bytes"},
		{"shell", sixtyMB("", "a;"), "too many words: the limit is"},
		{"put k -", repeated("x"), "the limit is 8388608 bytes"},
		{"restore -", repeated("y\n"), "does not begin with the head of a dump"},
		{"restore --check " + dir, nil, "the limit is 1048576 bytes"},
		{"get k --key-file " + huge, nil, "the limit is 1048576 bytes"},
		{"get k --config /dev/zero", nil, "the limit is 524288 bytes"},
		{"config check " + huge, nil, "the limit is 524288 bytes"},
		{"config check " + write("same", strings.Repeat("shards: 1\n", 3000), 0), nil, `"shards" already defined`},
		{"config check " + write("distinct", distinct.String(), 0), nil, "the limit is 1000"},
		{"config check " + write("wrong", "nodes: ["+many+"]", 0), nil, " more"},
		{"config check " + write("aliases", "a: &a ["+many+"]\nb: ["+strings.Repeat("*a, ", 20_000)+"]", 0), nil, "too many values"},
		{"status --admin " + answers(func() io.Reader { return repeated(" ") }), nil, "the answer is too large"},
		{"status --admin " + answers(func() io.Reader {
			return strings.NewReader(`{"replicas":[` + strings.Repeat("{},", 1e6) + "{}]}")
		}), nil, "the answer is too large"},
	} {
		cmd := s.withLittleMemory(strings.Fields(c.args)...)
		cmd.Stdin = c.in
		out, _ := cmd.CombinedOutput() // the exit code is checked
		if cmd.ProcessState.ExitCode() != 1 || !bytes.Contains(out, []byte(c.want)) || len(out) > 8000 {
			t.Errorf("%s: %v, %d bytes: %.300s\nwant %q", c.args, cmd.ProcessState, len(out), out, c.want)
		}
	}
}

func TestACrashIsNoAnswer(t *testing.T) {
	t.Parallel()
	cmd := exec.CommandContext(t.Context(), binary, "txn")
	in, err := cmd.StdinPipe()
	succeeds(t, err, cmd.Start())
	_, err = in.Write(make([]byte, 1<<20)) // it returns when the command reads
	succeeds(t, err, cmd.Process.Signal(syscall.SIGSEGV))
	_ = cmd.Wait() // its state is checked
	if status := cmd.ProcessState.Sys().(syscall.WaitStatus); status.Signal() != syscall.SIGABRT {
		t.Error(cmd.ProcessState)
	}
}

func TestATerminalCutsNoLineShort(t *testing.T) {
	t.Parallel()
	s := newSession(t)
	shell := s.onTerminal("shell")
	shell.shows("anode> ")
	shell.types("put k ")
	for range 4 { // the echo must be read in between
		shell.types(strings.Repeat("v", 1000) + "W")
		shell.shows("W")
	}
	shell.types(strings.Repeat("v", 200) + "\r")
	shell.shows("the line is too long")
	s.want(2, "", "not found", "get", "k")
}
