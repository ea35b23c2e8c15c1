package main_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// standing runs `anode demo --listen` until the test ends, and returns its first line.
func standing(t *testing.T, args ...string) (cmd *exec.Cmd, line string) {
	t.Helper()
	cmd = exec.CommandContext(t.Context(), binary, append([]string{"demo"}, args...)...)
	pipe, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
	line, err = bufio.NewReader(pipe).ReadString('\n')
	if err != nil {
		t.Fatalf("it printed %q: %v", line, err)
	}
	return cmd, line
}

// loopback returns an address of this host that no other test uses.
func loopback() string {
	return fmt.Sprintf("127.%d.%d.%d", 1+rand.IntN(254), rand.IntN(256), 1+rand.IntN(254))
}

// The other commands accept the addresses that the demo prints. A signal ends the demo with exit
// code 0.
func TestDemoListens(t *testing.T) {
	t.Parallel()
	host := loopback()
	cmd, line := standing(t, "--listen", host+":7000", "--shards", "2", "--admin", host+":7070")
	if want := fmt.Sprintf("%[1]s:7000,%[1]s:7020,%[1]s:7040\n", host); line != want {
		t.Errorf("%q, want %q", line, want)
	}
	servers := strings.TrimSpace(line)
	for _, args := range [][]string{
		{"put", "a", "b", "--servers", servers}, {"get", "a", "--servers", servers},
		{"health", "--admin", host + ":7070"}, {"health", "--live", "--admin", host + ":7072"},
		{"status", "--admin", host + ":7070," + host + ":7071"},
		{"health", "-o", "json", "--admin", host + ":7071"},
		{"rebalance", "--shards", "3", "--yes", "--servers", servers},
	} {
		// On a busy machine a node is not ready now and then, because a leader changes.
		for deadline := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
			out, errs, exit := run(t, args...)
			if exit == 0 && (args[1] != "-o" || out == `{"ok":true}`+"\n") {
				break
			}
			if time.Now().After(deadline) {
				t.Fatalf("%v: %d, %q, %s", args, exit, out, errs)
			}
		}
	}
	if _, errs, exit := run(t, "demo", "--listen", host+":7000", "--admin", "off"); exit != 1 || !strings.Contains(errs, "address already in use") {
		t.Errorf("a second one at its address: %d, %s", exit, errs)
	}
	if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); err != nil {
		t.Errorf("it ended with %v", err)
	}
}

// With a key file, the demo cluster answers only clients that have the key.
func TestDemoListensWithKeys(t *testing.T) {
	t.Parallel()
	keys := filepath.Join(t.TempDir(), "keys")
	drawn, _, exit := run(t, "config", "keys")
	if again, _, _ := run(t, "config", "keys"); exit != 0 || again == drawn {
		t.Fatalf("%d: drawn %q, and again %q", exit, drawn, again)
	}
	if err := os.WriteFile(keys, []byte(drawn), 0o600); err != nil {
		t.Fatal(err)
	}
	_, line := standing(t, "--listen", loopback()+":7000", "--nodes", "1", "--shards", "1", "--admin", "off", "--key-file", keys, "-o", "json")
	var printed struct{ Servers, Admin []string }
	if err := json.Unmarshal([]byte(line), &printed); err != nil || len(printed.Servers) != 1 ||
		printed.Admin != nil {
		t.Fatalf("%q, %v", line, err)
	}
	if _, errs, exit := run(t, "put", "a", "b", "--servers", printed.Servers[0], "--key-file", keys); exit != 0 {
		t.Error(errs)
	}
	if _, _, exit := run(t, "put", "a", "b", "--servers", printed.Servers[0], "--timeout", "300ms"); exit != 1 {
		t.Error("it answers without a key")
	}
}

// A node that waits for other nodes is live and not ready.
func TestHealthOfANodeAlone(t *testing.T) {
	t.Parallel()
	host, dir := loopback(), t.TempDir()
	path := filepath.Join(dir, "anode.yaml")
	file := fmt.Sprintf("cluster: 1\nnode: a\nadmin: %[1]s:7070\ndata-dir: %[2]s/data\nnodes:\n- {name: a, host: %[1]s, port: 7000}\n- {name: b, host: %[1]s, port: 7100}\n- {name: c, host: %[1]s, port: 7200}\n", host, dir)
	if err := os.WriteFile(path, []byte(file), 0o600); err != nil {
		t.Fatal(err)
	}
	serve(t, path)
	if _, errs, exit := run(t, "health", "--admin", host+":7070"); exit != 1 || !strings.Contains(errs, "is not ready: a new cluster begins when all of its nodes run") {
		t.Errorf("%d, %s", exit, errs)
	}
	if out, errs, exit := run(t, "health", "--live", "--admin", host+":7070"); exit != 0 || out != "ok\n" {
		t.Errorf("%d, %s", exit, errs)
	}
}

func TestVersion(t *testing.T) {
	out, errs, exit := run(t, "version")
	if exit != 0 || errs != "" || !strings.HasPrefix(out, "anode ") || strings.Count(out, "\n") != 1 {
		t.Errorf("%d, %q, %q", exit, out, errs)
	}
	out, _, _ = run(t, "version", "-o", "json")
	var b map[string]any
	if err := json.Unmarshal([]byte(out), &b); err != nil || b["version"] == "" || !strings.HasPrefix(fmt.Sprint(b["go"]), "go1.") {
		t.Errorf("%q, %v", out, err)
	}
}

// newKeyFile returns the path of a file with new keys.
func newKeyFile(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "keys")
	keys, errs, exit := run(t, "config", "keys")
	if err := os.WriteFile(path, []byte(keys), 0o600); exit != 0 || err != nil {
		t.Fatal(errs, err)
	}
	return path
}

// The example passes the check. All mistakes of another file are reported.
func TestConfigCommands(t *testing.T) {
	file, errs, exit := run(t, "config", "example")
	if exit != 0 || errs != "" {
		t.Fatalf("%d, %s", exit, errs)
	}
	path := filepath.Join(t.TempDir(), "anode.yaml")
	write := func(content string) {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	file = strings.Replace(file, "/etc/anode/keys", newKeyFile(t), 1)
	unencrypted := strings.Replace(file, "\nencryption:", "\n# encryption:", 1)
	for _, c := range [][2]string{
		{strings.Replace(unencrypted, "\nkey-file:", "\n# key-file:", 1), "warning: key-file is not set"}, {unencrypted, ""}, {file, ""},
	} {
		write(c[0])
		out, errs, exit := run(t, "config", "check", path)
		if exit != 0 || !strings.Contains(out, "ok: node n1 of 3, 1 shard") || !strings.HasPrefix(errs, c[1]) || c[1] == "" && errs != "" {
			t.Errorf("%d, %q, %q", exit, out, errs)
		}
	}
	if out, _, exit := run(t, "config", "check", "--node", "n3", "-o", "json", path); exit != 0 || out != `{"encryption":"required","keys":true,"node":"n3","nodes":3,"shards":1}`+"\n" {
		t.Errorf("%d, %q", exit, out)
	}
	write(file + "heartbaet: 5ms\nwindow: 0\nlease: soon\n")
	out, errs, exit := run(t, "config", "check", "--node", "n9", path)
	if exit != 1 || out != "" {
		t.Errorf("%d, %q", exit, out)
	}
	for _, want := range []string{"4 mistakes", `unknown key "heartbaet": do you mean "heartbeat"?`, "window is 0", "'lease' is soon", `node "n9" is not among the nodes: n1, n2, n3`} {
		if !strings.Contains(errs, want) {
			t.Errorf("%q is missing:\n%s", want, errs)
		}
	}
}

// On a terminal the demo shows its rates.
func TestProgressOnATerminal(t *testing.T) {
	t.Parallel()
	if all := onTerminal(t, "demo", "--for", "3s", "--shards", "1"); !strings.Contains(all, "commits/s") {
		t.Errorf("no rates on the terminal:\n%s", all)
	}
}

// onTerminal runs anode with a terminal as standard error, and returns what the terminal shows.
//
//	anode ── standard error ── pts/N ══ ptmx ── this test
func onTerminal(t *testing.T, args ...string) string {
	t.Helper()
	control, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer control.Close()
	if err := unix.IoctlSetPointerInt(int(control.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	n, err := unix.IoctlGetInt(int(control.Fd()), unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	terminal, err := os.OpenFile(fmt.Sprintf("/dev/pts/%d", n), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(within(t, 4*patience), binary, args...)
	cmd.Stderr = terminal
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	_ = terminal.Close()
	said := make(chan string, 1)
	go func() {
		var all strings.Builder
		b := make([]byte, 4096)
		for {
			n, err := control.Read(b)
			all.Write(b[:n])
			if err != nil { // the last writer is gone
				said <- all.String()
				return
			}
		}
	}()
	if err := cmd.Wait(); err != nil {
		t.Error(err)
	}
	select {
	case all := <-said:
		return all
	case <-time.After(patience):
		t.Fatal("the terminal does not end")
	}
	return ""
}
