//go:build kernels && linux

package kernels

import (
	"bytes"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"
)

const (
	// patience limits every wait. An emulated guest on a busy machine is very slow.
	patience = 4 * time.Minute
	// kernelsVariable lists the directories that .ci/kernels has made.
	kernelsVariable = "ANODE_KERNELS"
	// programVariable tells a test in its namespaces where the command anode is.
	programVariable = "KERNELS_PROGRAM"
)

// oops finds the cause and the functions of a kernel's panic. They are repeated in one line,
// because a log that is cut short would show only its registers.
var oops = regexp.MustCompile(`(Oops|BUG|Kernel panic)\b.*|RIP: \S+|\]  \w\S*\+0x\w+`)

// kernel is a directory with the files vmlinuz and release, and with modules below root.
type kernel struct {
	dir          string
	major, minor int
}

func (k kernel) String() string { return fmt.Sprintf("%d.%d", k.major, k.minor) }

// cpus is the number of the guest's CPUs, and of the queues of its card eth1.
func (k kernel) cpus() int {
	if k.tcMode() == "tcx" {
		return 2
	}
	return 1
}

// tcMode is the attach mode of the kernel's tc hooks.
func (k kernel) tcMode() string {
	if k.major == 6 && k.minor < 6 {
		return "clsact"
	}
	return "tcx"
}

// eachKernel runs a test for all kernels at once. Each run is the first process of new namespaces.
// So everything that it starts, mounts or wires ends with it, even if it is killed.
func eachKernel(t *testing.T, test func(t *testing.T, k kernel, program string)) {
	dirs := filepath.SplitList(os.Getenv(kernelsVariable))
	if len(dirs) == 0 || os.Geteuid() != 0 {
		t.Fatal("run this test with `make kernels`, as root")
	}
	program := os.Getenv(programVariable)
	inside := program != ""
	if !inside {
		program = filepath.Join(t.TempDir(), "anode")
		run(t, "go", "build", "-o", program, "github.com/anodekv/anode/cmd/anode")
	}
	for _, dir := range dirs {
		k := kernel{dir: dir}
		release, err := os.ReadFile(filepath.Join(dir, "release"))
		must(t, err)
		_, err = fmt.Sscanf(string(release), "%d.%d", &k.major, &k.minor)
		must(t, err)
		t.Run(k.String(), func(t *testing.T) {
			if inside {
				run(t, "sh", "-ec", "mkdir -p /run/netns; for d in /run/netns /dev/shm; do mount -t tmpfs tmpfs $d; done; mount -t sysfs sysfs /sys; mount -t bpf bpf /sys/fs/bpf")
				test(t, k, program)
				return
			}
			t.Parallel()
			var out bytes.Buffer
			cmd := exec.Command("unshare", "--net", "--mount-proc", "--pid", "--kill-child",
				os.Args[0], "-test.v", "-test.run="+flag.Lookup("test.run").Value.String())
			cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "TMPDIR=/dev/shm", kernelsVariable + "=" + dir, programVariable + "=" + program}
			cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
			cmd.Stdout = io.MultiWriter(&out, t.Output())
			cmd.Stderr = cmd.Stdout
			if err := cmd.Run(); err != nil || !strings.Contains(out.String(), "--- PASS: "+t.Name()+"/") {
				t.Fatalf("it has not passed: %v %s", err, strings.Join(oops.FindAllString(out.String(), 30), " < "))
			}
		})
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// run runs a command that must succeed, and returns its output.
func run(t *testing.T, name string, args ...string) string {
	t.Helper()
	out, err := exec.Command(name, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %q: %v: %s", name, args, err, out)
	}
	return string(out)
}

// await waits until a function returns no error.
func await(t *testing.T, what string, check func() error) {
	t.Helper()
	began := time.Now()
	for err := check(); err != nil; err = check() {
		if time.Since(began) > patience {
			t.Fatalf("not within %v: %s: %v", patience, what, err)
		}
		time.Sleep(500 * time.Millisecond)
	}
	t.Logf("%s (%.1f s)", what, time.Since(began).Seconds())
}
