package main_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// tellRedis sends lines to a Redis server and returns all its replies.
func tellRedis(t *testing.T, addr, lines string) string {
	t.Helper()
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(patience))
	fmt.Fprintf(conn, "%s\nQUIT\n", lines)
	replies, _ := io.ReadAll(conn)
	return string(replies)
}

func redisPID(t *testing.T, addr, first string) int {
	t.Helper()
	replies := tellRedis(t, addr, first+"\nINFO server")
	found := regexp.MustCompile(`process_id:(\d+)`).FindStringSubmatch(replies)
	if found == nil {
		t.Fatalf("%q", replies)
	}
	pid, _ := strconv.Atoi(found[1])
	return pid
}

func statusOfProcess(pid int) string {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	return string(status)
}

// passCapability gives an ambient capability to the processes that the test starts, as systemd
// does. That works only for root. The thread ends with the test.
func passCapability() {
	runtime.LockOSThread()
	header, sets := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, [2]unix.CapUserData{}
	_ = unix.Capget(&header, &sets[0])
	sets[0].Inheritable |= 1 << unix.CAP_NET_ADMIN
	_ = unix.Capset(&header, &sets[0])
	_ = unix.Prctl(unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_RAISE, unix.CAP_NET_ADMIN, 0, 0)
}

// A node outlives its Redis server and restarts it. The server does not outlive the node.
func TestRedisServerOfANode(t *testing.T) {
	const password = "a-password-of-some-length"
	path, _ := oneNode(t)
	addr, keyFile := loopback()+":7379", filepath.Join(t.TempDir(), "keys")
	t.Setenv("ANODE_REDIS", "0.0.0.0:7379")
	for _, args := range [][]string{{"config", "check", path}, {"redis", "--listen", ":7379"}} {
		if _, errs, exit := run(t, args...); exit != 1 || !strings.Contains(errs, "add redis-password") {
			t.Errorf("%v: %d, %s", args, exit, errs)
		}
	}
	keys, _, _ := run(t, "config", "keys")
	for _, c := range [][2]string{{"short", "16 to 512 bytes"}, {strings.Fields(keys)[3], "clear text"}, {password, "ok: node"}} {
		if err := os.WriteFile(keyFile, []byte(keys+"redis-password: "+c[0]), 0o600); err != nil {
			t.Fatal(err)
		}
		t.Setenv("ANODE_KEY_FILE", keyFile)
		if out, errs, _ := run(t, "config", "check", path); !strings.Contains(out+errs, c[1]) {
			t.Errorf("password %s: %s%s", c[0], out, errs)
		}
	}
	t.Setenv("ANODE_REDIS", addr)
	passCapability()
	for _, sig := range []os.Signal{syscall.SIGTERM, syscall.SIGKILL} {
		node := serve(t, path, "--offload", "off")
		pid := redisPID(t, addr, "AUTH "+password+"\nSET k v")
		if status := statusOfProcess(pid); !strings.Contains(status, "CapAmb:\t0000000000000000") {
			t.Errorf("the child has capabilities:\n%s", status)
		}
		if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
		await(t, "the end of the child", func() bool { return statusOfProcess(pid) == "" })
		if got := tellRedis(t, addr, "GET k\nAUTH "+password+"\nGET k"); !strings.HasPrefix(got, "-NOAUTH") || !strings.Contains(got, "$1\r\nv") {
			t.Errorf("after the restart: %q", got)
		}
		succeeds(t, node.Signal(sig))
		select {
		case <-node.Ended: // both processes have closed the log
			log := node.Log()
			if err := node.Wait(); sig == syscall.SIGTERM && err != nil || strings.Count(log, "the Redis server has ended") != 1 {
				t.Errorf("%v\n%s", err, log)
			}
		case <-time.After(patience):
			t.Fatalf("the child outlives %v", sig)
		}
	}
}

func TestDemoServesRedis(t *testing.T) {
	t.Parallel()
	host := loopback()
	_, line := standing(t, "--listen", host+":7000", "--nodes", "1", "--admin", "off", "--offload", "off", "--redis", host+":0", "-o", "json")
	var at struct{ Redis string }
	if err := json.Unmarshal([]byte(line), &at); err != nil {
		t.Fatal(err)
	}
	if got := tellRedis(t, at.Redis, "SET k hello\nHSET h f v"); got != "+OK\r\n:1\r\n+OK\r\n" {
		t.Errorf("%q", got)
	}
	if out, errs, _ := run(t, "get", "k", "--servers", host+":7000"); strings.TrimSpace(out) != "hello" {
		t.Errorf("%q, %s", out, errs)
	}
}

// Neither the server of a demo nor a separate one lends its key to a client without one. The demo
// takes commands at a socket.
func TestRedisServersWithAKeyNeedALogin(t *testing.T) {
	t.Parallel()
	host, keys := loopback(), filepath.Join(t.TempDir(), "keys")
	succeeds(t, os.WriteFile(keys, []byte(keyFile), 0o600))
	standing(t, "--listen", host+":7000", "--nodes", "1", "--admin", host+":7070", "--offload", "off", "--redis", host+":6379", "--key-file", keys)
	separate := exec.CommandContext(t.Context(), binary, "redis", "--listen", host+":6380", "--servers", host+":7000", "--key-file", keys)
	succeeds(t, separate.Start())
	t.Cleanup(func() { _ = separate.Wait() })
	for _, addr := range []string{host + ":6379", host + ":6380"} {
		await(t, "the server listens", func() bool {
			conn, err := net.Dial("tcp", addr)
			return err == nil && conn.Close() == nil
		})
		redisPID(t, addr, "AUTH "+clientHex+"\nSET k v")
		if got := tellRedis(t, addr, "GET k\nAUTH wrong\nGET k"); strings.Count(got, "-NOAUTH") != 2 {
			t.Errorf("%s answers %q", addr, got)
		}
	}
	if out, errs, exit := run(t, "commit", "log", "--admin", host+":7070"); exit != 0 {
		t.Errorf("a command for the demo: %s%s", out, errs)
	}
}
