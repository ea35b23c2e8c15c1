package main_test

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"unsafe"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	anode "github.com/anodekv/anode/cmd/anode"
)

// overTCP has a use of each command that takes --transport, and a part of its output. Commands that
// do not end by themselves are stopped when they have printed until.
var overTCP = []struct {
	line, says, until string
}{
	{line: "statefulset await"},
	{line: "put k 1"},
	{line: "add k 1", says: "2"},
	{line: "append k 0"},
	{line: "cas k 20 21"},
	{line: "txn", says: "21"},
	{line: "shell", says: "21"},
	{line: "scan", says: "21"},
	{line: "count", says: "1"},
	{line: "watch --follow --limit 1", says: "21"},
	{line: "dump all.dump"},
	{line: "delete k"},
	{line: "restore all.dump"},
	{line: "bench --keys 10 --clients 1 --warmup 0 --for 100ms"},
	{line: "redis --listen HOST:6380 -o json", says: "6380", until: "6380"},
	{line: "top -o json", says: "db-1", until: "db-1"},
	{line: "node list", says: "db-1"},
	{line: "node drain db-1 --yes"},
	{line: "node undrain db-1 --yes"},
	{line: "rebalance --shards 2 --yes"},
	{line: "status", says: "2 shards"},
	{line: "statefulset drain db --pods 4 --yes"},
	{line: "statefulset settle db --pods 4 --yes"},
	{line: "node remove db-3 --yes"},
	{line: "get k", says: "21"},
	{line: "user add shop --read a"},
	{line: "user set shop --read b/"},
	{line: "user rotate shop --out next.key"},
	{line: "user list", says: "b/"},
	{line: "user revoke shop"},
	{line: "user sync"},
}

func TestEveryCommandIsTriedOverTCP(t *testing.T) {
	root, tried := anode.NewRoot(), map[*cobra.Command]bool{}
	for _, c := range overTCP {
		cmd, _, _ := root.Find(strings.Fields(c.line))
		tried[cmd] = true
	}
	for all := root.Commands(); len(all) > 0; all = slices.Concat(all[1:], all[0].Commands()) {
		if all[0].Flag("servers") != nil && !tried[all[0]] {
			t.Errorf("overTCP lacks %s", all[0].CommandPath())
		}
	}
}

// blockUDP makes the commands that this goroutine starts fail to send datagrams, as a firewall on
// their machine would. The filter ends with the goroutine's thread.
func blockUDP(t *testing.T) {
	runtime.LockOSThread()
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the number of the system call
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_SENDMMSG, Jt: 3},
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_SENDMSG, Jt: 2},
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_SENDTO, Jt: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ERRNO | uint32(unix.EPERM)},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		t.Fatal(err)
	}
	if _, _, errno := unix.Syscall(unix.SYS_PRCTL, unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER, uintptr(unsafe.Pointer(&program))); errno != 0 {
		t.Fatalf("block UDP by seccomp: %v", errno)
	}
}

func TestSlowCommandsOverTCP(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ holder, encryption, transport string }{
		{"nobody", "off", "auto"}, {"nodes", "off", "tcp"}, {"nodes", "required", "tcp"}, {"admin", "required", "auto"},
	} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			t.Parallel()
			host, dir, keys := loopback(), t.TempDir(), ""
			if c.holder != "nobody" {
				keys = newKeyFile(t)
			}
			startPods(t, host, keys, c.encryption)
			env := []string{"ANODE_SERVERS=" + host + ":7000", "ANODE_KEY_FILE=" + keys, "ANODE_TRANSPORT=" + c.transport}
			do := func(line, until string) (out string, err error) {
				untilSearched(func() string {
					cmd := exec.CommandContext(within(t, patience), binary, strings.Fields(strings.ReplaceAll(line, "HOST", host))...)
					cmd.Dir, cmd.Env, cmd.Stdin = dir, append(os.Environ(), env...), strings.NewReader("get k\n")
					out, err = outputOf(cmd, until)
					return out
				})
				return out, err
			}
			blockUDP(t)
			await(t, "the cluster takes changes", func() bool { _, err := do("rebalance --replicas 3 --yes", ""); return err == nil })
			if out, err := do("node list --transport udp --timeout 300ms", ""); err == nil {
				t.Fatalf("UDP is not blocked: %s", out)
			}
			if c.holder == "admin" {
				if out, err := do("user add ops --admin", ""); err != nil {
					t.Fatal(out)
				}
				env = append(env, "ANODE_KEY_FILE=ops.key")
			}
			for _, step := range overTCP {
				if strings.HasPrefix(step.line, "user") && c.encryption == "off" {
					continue
				}
				if out, err := do(step.line, step.until); err != nil || !strings.Contains(out, step.says) {
					t.Fatalf("anode %s: %v\n%s", step.line, err, out)
				}
			}
		})
	}
}

// startPods starts four nodes with the names that the chart gives them.
func startPods(t *testing.T, host, keys, encryption string) {
	dir, text := t.TempDir(), fmt.Sprintf("cluster: 1\nadmin: \"off\"\nshards: 1\nreplicas: 3\nencryption: %q\n", encryption)
	if keys != "" {
		text += "key-file: " + keys + "\n"
	}
	text += "nodes:\n"
	for i := range 4 {
		text += fmt.Sprintf("- {name: db-%d, host: %s, port: %d}\n", i, host, 7000+100*i)
	}
	path := filepath.Join(dir, "anode.yaml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	for i := range 4 {
		name := fmt.Sprint("db-", i)
		cmd := exec.CommandContext(t.Context(), binary, "serve", "--config", path, "--node", name, "--data-dir", filepath.Join(dir, name), "--offload", "off")
		cmd.Cancel, cmd.WaitDelay = func() error { return cmd.Process.Signal(os.Interrupt) }, patience
		node := spawn(t, cmd, 0)
		t.Cleanup(func() { _ = node.Wait() })
	}
}

// outputOf returns the output of a command. It stops the command after a text, unless that is "".
func outputOf(cmd *exec.Cmd, until string) (string, error) {
	if until == "" {
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	pipe, err := cmd.StdoutPipe()
	cmd.Stderr = cmd.Stdout
	if err = errors.Join(err, cmd.Start()); err != nil {
		return "", err
	}
	defer func() { _ = cmd.Process.Signal(os.Interrupt); _ = cmd.Wait() }()
	var out string
	for lines := bufio.NewScanner(pipe); !strings.Contains(out, until) && lines.Scan(); {
		out += lines.Text() + "\n"
	}
	return out, nil
}
