package main_test

import (
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
)

// A demo at the default address gets no command of a host that is set up as a node. The host is a
// network and an /etc of the test's own.
func TestADemoTakesNoCommandsOfAHost(t *testing.T) {
	t.Parallel()
	const script = `
		ip link set lo up
		mount -t tmpfs tmpfs /etc
		mkdir /etc/anode
		echo 'nodes: [{name: n1, host: 127.0.0.2, port: 7000}]' >/etc/anode/anode.yaml
		mkfifo ready
		"$0" demo --listen 127.0.0.1:7000 --nodes 1 --offload off >ready &
		trap 'kill $!; wait' EXIT
		read -r servers <ready
		"$0" put k v --timeout 200ms || echo 'no put'
		"$0" commit log || echo 'no command'
		"$0" get k --servers "$servers" || echo "exit code $?"`
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", script, binary)
	cmd.Dir, cmd.SysProcAttr = t.TempDir(), &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS}
	out, err := cmd.CombinedOutput()
	if cmd.Process == nil {
		if os.Getenv("ANODE_BPF_REQUIRED") == "1" {
			t.Fatal("no namespaces:", err)
		}
		t.Skip("namespaces need root:", err)
	}
	for _, want := range []string{"they need --servers 127.0.0.1:7000", "no put", "no command", "exit code 2"} {
		if !strings.Contains(string(out), want) {
			t.Errorf("%q is missing: %v\n%s", want, err, out)
		}
	}
}
