//go:build linux

package bpf

import (
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

func tc(t *testing.T, args ...string) {
	t.Helper()
	if out, err := exec.Command("tc", args...).CombinedOutput(); err != nil {
		unavailable(t, fmt.Errorf("tc %v: %w: %s", args, err, out))
	}
}

// filters returns the names of the filters at the ingress of the loopback.
func filters(t *testing.T) (names []string) {
	t.Helper()
	all, err := netlink.FilterList(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: loopback}}, netlink.HANDLE_MIN_INGRESS)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range all {
		if b, ok := f.(*netlink.BpfFilter); ok {
			names = append(names, b.Name)
		}
	}
	return names
}

func clsactAt(t *testing.T, k *Kernel) *filter {
	t.Helper()
	l, err := attachClsact(loopback, k.objects.AnodeIngress, ebpf.AttachTCXIngress)
	if err != nil {
		t.Fatal(err)
	}
	return l.(*filter)
}

func TestClsact(t *testing.T) {
	namespace(t)
	k := loadKernelFor(t, Options{LogSlots: 1})
	// Priority 1 is of another kind, and the filter at priority 2 ends the chain.
	tc(t, "qdisc", "add", "dev", "lo", "clsact")
	tc(t, "filter", "add", "dev", "lo", "ingress", "pref", "1", "protocol", "arp", "u32", "match", "u32", "0", "0")
	tc(t, "filter", "add", "dev", "lo", "ingress", "pref", "2", "bpf", "bytecode", "1,6 0 0 4294967295", "flowid", "1:1")
	dead := clsactAt(t, k)
	if err := k.Prove(loopback, Clsact); err != nil {
		t.Fatal(err)
	}

	// The filter of a process that has ended stays, and calls no program.
	if err := dead.abandon(); err != nil {
		t.Fatal(err)
	}
	for until := time.Now().Add(patience); ; time.Sleep(time.Millisecond) {
		before, _ := k.seen()
		poke(replicaAddr(1).Addr())
		if now, _ := k.seen(); now == before {
			break
		}
		if time.Now().After(until) {
			t.Fatal("the programs of a process that has ended still see packets")
		}
	}
	if got := filters(t); len(got) != 2 || got[0] != dead.Name {
		t.Fatalf("filters: %q", got)
	}

	// The next process removes it, but no filter of one that runs.
	first, second := clsactAt(t, k), clsactAt(t, k)
	if got, want := filters(t), []string{second.Name, first.Name, ""}; fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("filters: %q, want %q", got, want)
	}
	if err := errors.Join(first.Close(), second.Close()); err != nil || len(filters(t)) != 1 {
		t.Errorf("after the end: %v, filters %q", err, filters(t))
	}

	// An ingress qdisc would run the broadcast for incoming packets.
	tc(t, "qdisc", "del", "dev", "lo", "clsact")
	tc(t, "qdisc", "add", "dev", "lo", "ingress")
	if _, err := attachClsact(loopback, k.objects.AnodeEgress, ebpf.AttachTCXEgress); err == nil || !strings.Contains(err.Error(), "ingress qdisc") {
		t.Errorf("with an ingress qdisc: %v", err)
	}
}

// All three programs work by clsact, as they must before Linux 6.6.
func TestVethByClsact(t *testing.T) {
	w := newWired(t)
	var out io.Closer
	_, err := w.kernel.Attach(w.near, Clsact)
	if err == nil {
		w.there(func() { _, err = w.kernel.Attach(w.end, Clsact) })
	}
	if err == nil {
		out, err = attachClsact(w.near, w.kernel.objects.AnodeEgress, ebpf.AttachTCXEgress)
	}
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	w.testCopies(t)
	w.testAnswers(t)
	w.testQuorum(t, Clsact)
}

func TestRefusalsHaveTheirReason(t *testing.T) {
	w := newWired(t)
	ip(t, "link set anode-l mtu 60000")
	w.there(func() { ip(t, "link set anode-f mtu 60000") })
	_, err := w.kernel.Attach(w.near, NativeXDP)
	if err == nil || !strings.Contains(err.Error(), "MTU is too large") {
		t.Errorf("native XDP with a large MTU: %v", err)
	}

	_, err = ebpf.NewProgram(&ebpf.ProgramSpec{Type: ebpf.SchedCLS, Instructions: asm.Instructions{asm.Mov.Reg(asm.R0, asm.R7), asm.Return()}})
	if text := explain(err).Error(); !strings.Contains(text, "r0 = r7") || !strings.Contains(text, "R7 !read_ok") {
		t.Errorf("a program that the verifier refuses: %s", text)
	}
	if err := explain(unix.EINVAL); !errors.Is(err, ErrUnsupported) || strings.Contains(err.Error(), "need") {
		t.Errorf("on a kernel that is new enough: %v", err)
	}
	for release, old := range map[string]bool{"5.15.0-91-generic": true, "6.0.9": true, "6.1.0-59-amd64": false, "6.12.3": false} {
		if got := tooOld(release); (got != "") != old {
			t.Errorf("%s: %q", release, got)
		}
	}
}
