//go:build kernels && linux

package kernels

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// The addresses of the link over which the test controls the guest.
const controlHost, controlGuest = "10.9.1.1", "10.9.1.2"

// initScript is the guest's first process. It runs a shell for each connection to port 23. It
// never ends, because Linux would panic.
const initScript = `#!/bin/busybox sh
/bin/busybox --install -s /bin
export PATH=/tools:/bin
mount -t proc proc /proc; mount -t sysfs sys /sys; mount -t devtmpfs dev /dev
mkdir /dev/shm; mount -t tmpfs shm /dev/shm; mount -t bpf bpf /sys/fs/bpf
echo /bin/modprobe >/proc/sys/kernel/modprobe
modprobe virtio_pci; modprobe virtio_net
/tools/ip link set lo up; /tools/ip link set eth0 up; /tools/ip address add ` + controlGuest + `/24 dev eth0
while :; do nc -ll -p 23 -e /bin/sh; echo "init: nc has ended with code $?"; sleep 1; done
`

// packScript writes the initramfs. Its arguments are the modules, an empty directory and anode.
const packScript = `
cp -r "$1/." "$2"; cd "$2"; mkdir bin tools proc sys dev tmp run
cp "$(command -v busybox)" bin; cp "$3" "$(command -v ip)" "$(command -v tc)" tools
for p in bin/* tools/*; do ldd "$p" 2>/dev/null || true; done | grep -o '/[^ ]*' | sort -u | xargs cp -L --parents -t .
find . | busybox cpio -o -H newc >../initrd; rm -r ./*
`

// guest is a virtual machine with six cards, see the package's documentation.
type guest struct {
	kernel
	trunk *trunk
}

// boot starts a guest, and waits for its shell. The bridge must exist.
func boot(t *testing.T, k kernel, program string) *guest {
	dir := t.TempDir()
	root, console := filepath.Join(dir, "root"), filepath.Join(dir, "console")
	must(t, os.Mkdir(root, 0o755))
	must(t, os.WriteFile(filepath.Join(root, "init"), []byte(initScript), 0o755))
	run(t, "sh", "-ec", packScript, "pack", filepath.Join(k.dir, "root"), root, program)

	g := &guest{kernel: k, trunk: newTrunk(t)}
	ip(t, "", "tuntap add eth0 mode tap", "address add "+controlHost+"/24 dev eth0", "link set eth0 up")
	// The checks of timers and lockups would fail when the host does not run the guest for a while.
	// The CPUs take turns in one thread: with several, qemu can crash a self-patching kernel.
	cmd := exec.CommandContext(t.Context(), "qemu-system-x86_64", "-accel", "tcg,thread=single", "-smp", fmt.Sprint(k.cpus()),
		"-m", "1536", "-nodefaults", "-display", "none", "-no-reboot",
		"-object", "memory-backend-ram,id=first,size=1024M", "-numa", "node,memdev=first",
		"-object", "memory-backend-ram,id=second,size=512M", "-numa", "node,memdev=second",
		"-kernel", filepath.Join(k.dir, "vmlinuz"), "-initrd", filepath.Join(dir, "initrd"), "-serial", "file:"+console,
		"-append", "console=ttyS0 quiet panic=-1 mitigations=off cryptomgr.notests no_timer_check nowatchdog tsc=reliable")
	for i := range 6 {
		name := fmt.Sprintf("eth%d", i)
		backend := "tap,script=no,downscript=no,ifname=" + name
		device, tap := "virtio-net-pci", "tap"
		if name == intelCard {
			device = "e1000e"
		} else if i == 1 && k.cpus() > 1 {
			device, tap, backend = device+",mq=on", "tap multi_queue", fmt.Sprint(backend, ",queues=", k.cpus())
		}
		if name == trunkCard {
			backend, cmd.ExtraFiles = "socket,fd=3", []*os.File{g.trunk.card}
		} else if i > 0 {
			ip(t, "", "tuntap add "+name+" mode "+tap, "link set "+name+" master bridge0 up")
		}
		cmd.Args = append(cmd.Args, "-netdev", backend+",id="+name, "-device", device+",romfile=,netdev="+name)
	}
	cmd.Stderr = t.Output()
	must(t, cmd.Start())
	var exit error
	ended := make(chan struct{})
	go func() { exit = cmd.Wait(); close(ended) }()
	t.Cleanup(func() {
		<-ended // the end of the test kills qemu
		if t.Failed() {
			t.Log("the console ends with:\n" + run(t, "tail", "-n", "200", console))
		}
	})
	await(t, "the guest has booted", func() error {
		select {
		case <-ended:
			t.Fatalf("qemu has ended: %v", exit)
		default:
		}
		_, err := g.try("true")
		return err
	})
	t.Log("Linux", strings.TrimSpace(g.sh(t, "uname -r")))
	return g
}

// try runs a shell script in the guest until a command fails, and returns its output.
func (g *guest) try(script string) (string, error) {
	const end = "exit code "
	conn, err := net.DialTimeout("tcp", controlGuest+":23", patience)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(patience)) // it fails only if the connection is closed
	// The shell prefers the commands of busybox to programs, and its ip and tc know too little.
	fmt.Fprintf(conn, "ip() { /tools/ip \"$@\"; }; tc() { /tools/tc \"$@\"; }\n(set -e\n%s\n) </dev/null 2>&1; code=$?; echo; echo %s$code; exit\n", script, end)
	var out strings.Builder
	lines := bufio.NewScanner(conn)
	for lines.Scan() {
		if code, found := strings.CutPrefix(lines.Text(), end); found && code == "0" {
			return out.String(), nil
		} else if found {
			return out.String(), fmt.Errorf("%q in the guest: %s: %s", script, lines.Text(), &out)
		}
		fmt.Fprintln(&out, lines.Text())
	}
	return "", fmt.Errorf("%q in the guest has not ended (%v): %s", script, lines.Err(), &out)
}

// sh runs commands that must succeed.
func (g *guest) sh(t *testing.T, commands ...string) string {
	t.Helper()
	out, err := g.try(strings.Join(commands, "\n"))
	must(t, err)
	return out
}
