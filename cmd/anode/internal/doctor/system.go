package doctor

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/anodekv/anode/bpf"
)

// system checks what does not depend on an interface.
func (m *Machine) system() []Finding {
	return append([]Finding{m.kernel(), m.types(), m.capabilities(), m.lockedMemory(), m.programs(), m.compiler(), m.statistics(), m.clockSource(), m.bootClock(),
		m.socketBuffers()}, slices.Concat(m.trackedFlows(), m.neighbourTables())...)
}

// kernel checks the version. Before 6.1 the verifier refuses the programs.
func (m *Machine) kernel() Finding {
	f := ok("kernel", "%s", m.Release)
	if !m.atLeast(6, 1) {
		return f.fail("offloads need Linux 6.1 or newer", "install a newer kernel and reboot")
	}
	return f
}

// atLeast compares the first two numbers of the release. The others differ between distributions.
func (m *Machine) atLeast(major, minor int) bool {
	var have [2]int
	if n, _ := fmt.Sscanf(m.Release, "%d.%d", &have[0], &have[1]); n != 2 {
		return false
	}
	return have[0] > major || have[0] == major && have[1] >= minor
}

// types checks for BTF. The programs have their own type information, but a kernel without BTF can
// lack other features as well.
func (m *Machine) types() Finding {
	if _, err := fs.Stat(m.Root, "sys/kernel/btf/vmlinux"); err != nil {
		return ok("btf", "none").warn("the kernel has no type information and may refuse the programs", "boot a kernel that is built with CONFIG_DEBUG_INFO_BTF=y")
	}
	return ok("btf", "available")
}

// Numbers of linux/capability.h. CAP_SYS_ADMIN includes CAP_PERFMON and CAP_BPF.
const (
	capNetAdmin = 12
	capSysAdmin = 21
	capPerfmon  = 38
	capBPF      = 39
)

// capabilities checks the capabilities of this process.
func (m *Machine) capabilities() Finding {
	const check = "capabilities"
	has, err := strconv.ParseUint(m.field("proc/thread-self/status", "CapEff:"), 16, 64)
	if err != nil {
		return ok(check, "unknown").warn("cannot read /proc/thread-self/status", "mount -t proc proc /proc")
	}
	var lacking []string
	for _, c := range []struct {
		name string
		bit  int
	}{{"CAP_BPF", capBPF}, {"CAP_NET_ADMIN", capNetAdmin}, {"CAP_PERFMON", capPerfmon}} {
		if has>>c.bit&1 == 0 && (c.bit == capNetAdmin || has>>capSysAdmin&1 == 0) {
			lacking = append(lacking, c.name)
		}
	}
	if len(lacking) > 0 {
		return ok(check, "not sufficient").fail("this process lacks "+strings.Join(lacking, ", "),
			"run as root; or in the unit: AmbientCapabilities= and CapabilityBoundingSet=CAP_BPF CAP_NET_ADMIN CAP_PERFMON; or: setcap cap_bpf,cap_net_admin,cap_perfmon+ep $(command -v anode)")
	}
	return ok(check, "sufficient")
}

// service warns if root runs the checks on a machine that has the systemd unit, because the service
// has fewer privileges than root.
func (m *Machine) service(t Target) []Finding {
	unit := "etc/systemd/system/anode.service"
	if _, err := fs.Stat(m.Root, unit); err != nil {
		unit = "usr/lib/systemd/system/anode.service" // the package installs it there
	}
	if _, err := fs.Stat(m.Root, unit); err != nil || t.Service || m.field("proc/thread-self/status", "Uid:") != "0" {
		return nil
	}
	return []Finding{ok("service", "/%s", unit).warn("the checks ran as root, and the service has fewer rights", "anode doctor --unit anode")}
}

// lockedMemory checks the limit on locked memory. Since Linux 5.11 it does not apply to BPF maps.
// It is shown anyway, because error messages still mention it.
func (m *Machine) lockedMemory() Finding {
	const check = "memlock"
	limit := cmp.Or(m.field("proc/thread-self/limits", "Max locked memory"), "unknown")
	if _, err := strconv.ParseUint(limit, 10, 64); err == nil {
		limit += " bytes"
	}
	if m.atLeast(5, 11) || m.Release == "" {
		return ok(check, "%s; it does not apply to offloads", limit)
	}
	f := ok(check, "%s", limit)
	if limit == "unlimited" {
		return f
	}
	return f.fail("this kernel counts BPF maps as locked memory, which is limited", "ulimit -l unlimited; or in the unit: LimitMEMLOCK=infinity")
}

// programs loads the programs into the kernel, which decides whether offloads are possible. If the
// kernel refuses them, the check lists settings that can be the reason.
func (m *Machine) programs() Finding {
	err := m.Load()
	f := ok("programs", "accepted by the kernel")
	switch {
	case err == nil:
		return f
	case errors.Is(err, bpf.ErrPermission):
		f.Found = "not permitted"
		return f.fail(err.Error(), m.restrictions())
	}
	f.Found = "refused by the kernel"
	return f.fail(err.Error(), "fix the problems above")
}

func (m *Machine) restrictions() string {
	var about []string
	if mode := m.field("proc/thread-self/status", "Seccomp:"); mode != "" && mode != "0" {
		about = append(about, "seccomp: allow the system call bpf (in a unit: SystemCallFilter=bpf; for Docker: --security-opt seccomp=FILE)")
	}
	if how := m.read("sys/kernel/security/lockdown"); strings.Contains(how, "[") && !strings.Contains(how, "[none]") {
		about = append(about, "kernel lockdown is "+how+": boot with lockdown=none or without Secure Boot")
	}
	if how := m.read("proc/sys/kernel/unprivileged_bpf_disabled"); how != "" && how != "0" {
		about = append(about, "kernel.unprivileged_bpf_disabled is "+how+", which does not matter with the capabilities")
	}
	about = append(about, "check the capabilities above")
	return strings.Join(about, "; ")
}

// compiler checks the JIT compiler. Interpreted programs take about ten times as long for each
// packet.
func (m *Machine) compiler() Finding {
	switch v := m.read("proc/sys/net/core/bpf_jit_enable"); v {
	case "0":
		return ok("jit", "off").warn("the JIT compiler is off, so the programs are slow", "sysctl -w net.core.bpf_jit_enable=1")
	case "":
		return ok("jit", "unknown")
	default:
		return ok("jit", "on")
	}
}

func (m *Machine) statistics() Finding {
	if m.read("proc/sys/kernel/bpf_stats_enabled") == "1" {
		return ok("statistics", "on").warn("the kernel reads the clock twice for each packet", "sysctl -w kernel.bpf_stats_enabled=0")
	}
	return ok("statistics", "off")
}

// slowSources are clocks that take a microsecond or more to read.
var slowSources = map[string]bool{"hpet": true, "acpi_pm": true, "jiffies": true, "refined-jiffies": true, "pit": true}

func (m *Machine) clockSource() Finding {
	const at = "/sys/devices/system/clocksource/clocksource0/"
	now := m.read(at[1:] + "current_clocksource")
	switch {
	case now == "":
		return ok("clock source", "unknown")
	case slowSources[now]:
		return ok("clock source", "%s", now).warn("this clock is slow, and it is read for each packet",
			"choose tsc or the clock of the hypervisor: see "+at+"available_clocksource, and write to "+at+"current_clocksource")
	}
	return ok("clock source", "%s", now)
}

// clockPause is long enough for every clock to advance.
const clockPause = 10 * time.Millisecond

// bootClock checks the clock that leases and offloads use.
func (m *Machine) bootClock() Finding {
	f := ok("boot-time clock", "runs")
	first, err := m.BootTime()
	if err != nil {
		return f.fail(err.Error(), "use a kernel with CLOCK_BOOTTIME")
	}
	start, err := m.SinceStart()
	if err != nil {
		return f.fail(err.Error(), "use a kernel with CLOCK_MONOTONIC")
	}
	m.Sleep(clockPause)
	second, err := m.BootTime()
	switch after := second - first; {
	case err != nil:
		return f.fail(err.Error(), "use a kernel with CLOCK_BOOTTIME")
	case start-first > clockPause && !m.clocksShifted():
		f.Found = fmt.Sprintf("%v behind CLOCK_MONOTONIC", start-first)
	case after < clockPause/2:
		f.Found = fmt.Sprintf("advanced by %v in %v", after, clockPause)
	default:
		return f
	}
	return f.fail("the clock is wrong", "change the clock source; if that does not help, the hypervisor is at fault")
}

// clocksShifted reports whether a time namespace adds offsets to the clocks, each its own.
func (m *Machine) clocksShifted() bool {
	return strings.ContainsAny(m.read("proc/self/timens_offsets"), "123456789")
}
