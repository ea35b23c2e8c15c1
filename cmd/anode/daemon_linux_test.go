package main_test

import (
	"bufio"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/bench/launch"
)

// fullPipe returns a pipe to which every write blocks.
func fullPipe(t *testing.T) (from, to *os.File) {
	var fds [2]int
	succeeds(t, unix.Pipe2(fds[:], unix.O_CLOEXEC))
	size, err := unix.FcntlInt(uintptr(fds[1]), unix.F_GETPIPE_SZ, 0)
	succeeds(t, err)
	from, to = os.NewFile(uintptr(fds[0]), "from"), os.NewFile(uintptr(fds[1]), "to")
	t.Cleanup(func() { _, _ = from.Close(), to.Close() })
	_, err = to.WriteString(strings.Repeat("\n", size))
	succeeds(t, err)
	return from, to
}

// daemon starts a command that writes to a file.
func daemon(t *testing.T, output *os.File, args ...string) *launch.Process {
	cmd := exec.CommandContext(t.Context(), binary, args...)
	cmd.Stdout, cmd.Stderr = output, output
	return spawn(t, cmd, 0)
}

// stopTogether sends SIGHUP and SIGTERM. Each command must end in order.
func stopTogether(t *testing.T, all ...*launch.Process) {
	t.Helper()
	for _, p := range all {
		succeeds(t, p.Signal(syscall.SIGHUP), p.Signal(syscall.SIGTERM))
	}
	for _, p := range all {
		limit := time.AfterFunc(patience, func() { _ = p.Kill() })
		if err := p.Wait(); err != nil {
			t.Errorf("%s: %v", p.Cmd.Args[1], err)
		}
		limit.Stop()
	}
}

// awaitPong waits until a Redis server answers.
func awaitPong(t *testing.T, addr string) {
	t.Helper()
	await(t, addr+" answers", func() bool {
		conn, err := net.Dial("tcp", addr)
		if err != nil {
			return false
		}
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(patience))
		_, _ = conn.Write([]byte("PING\r\n"))
		line, _ := bufio.NewReader(conn).ReadString('\n')
		return line == "+PONG\r\n"
	})
}

func TestSlowABackupSaysThatItWasRemoved(t *testing.T) {
	t.Parallel()
	path, _ := oneNode(t)
	node := serve(t, path, "--offload", "off")
	backup := filepath.Join(t.TempDir(), "backup")
	out, err := os.Create(backup + ".log")
	succeeds(t, err)
	defer out.Close()
	follow := daemon(t, out, "backup", "--config", path, "--follow", backup)
	says := func(text string) {
		await(t, "the backup says "+text, func() bool {
			said, _ := os.ReadFile(out.Name())
			return strings.Contains(string(said), text)
		})
	}
	says("backed up")
	succeeds(t, os.Remove(filepath.Join(backup, "a", "backup.json")))
	says("backup.json is gone")
	stopTogether(t, follow, node)
}

// A node, its Redis server, another Redis server and a backup work and stop, whatever their output
// does.
func TestSlowDaemonsDoNotDependOnTheirOutput(t *testing.T) {
	t.Parallel()
	for name, output := range map[string]func(*testing.T) *os.File{
		"full pipe": func(t *testing.T) *os.File {
			_, to := fullPipe(t)
			return to
		},
		"closed pipe": func(t *testing.T) *os.File {
			from, to := fullPipe(t)
			succeeds(t, from.Close())
			return to
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			out, host, dir := output(t), loopback(), t.TempDir()
			config, backup := filepath.Join(dir, "anode.yaml"), filepath.Join(dir, "backup")
			succeeds(t, os.WriteFile(config, []byte("cluster: 1\nnode: a\nadmin: off\noffload: off\nshards: 1\nreplicas: 1\n"+
				"data-dir: "+dir+"/data\nredis: "+host+":6379\nnodes: [{name: a, host: "+host+", port: 7000}]\n"), 0o600))
			node := daemon(t, out, "serve", "--config", config)
			redis := daemon(t, out, "redis", "--config", config, "--listen", host+":6380")
			awaitPong(t, host+":6379")
			awaitPong(t, host+":6380")
			follow := daemon(t, out, "backup", "--config", config, "--follow", backup)
			// The second key is written after the backup has printed its first result.
			for _, key := range []string{"1", "2"} {
				if _, errs, exit := run(t, "put", "--config", config, key, "v"); exit != 0 {
					t.Fatal(errs)
				}
				await(t, "the backup has key "+key, func() bool {
					said, _, _ := run(t, "restore", "--check", "-o", "json", backup)
					return strings.Contains(said, `"keys":`+key)
				})
			}
			stopTogether(t, follow, redis, node)
		})
	}
}

func TestSlowANodeSaysThatItIgnoresAHangup(t *testing.T) {
	t.Parallel()
	path, addr := oneNode(t)
	node := serve(t, path)
	succeeds(t, node.Signal(syscall.SIGHUP))
	if _, errs, exit := run(t, "put", "--config", path, "k", "v"); exit != 0 {
		t.Fatalf("%s does not serve: %s", addr, errs)
	}
	err := node.End(syscall.SIGTERM)
	if log := node.Log(); err != nil || !strings.Contains(log, "SIGHUP is ignored") ||
		!strings.Contains(log, "the node has stopped") {
		t.Errorf("%v:\n%s", err, log)
	}
}
