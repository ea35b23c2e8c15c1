//go:build linux

package bpf

import (
	"errors"
	"testing"
	"testing/fstest"

	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/bpf/model"
	"github.com/anodekv/anode/internal/wire"
)

func TestReadClockOffset(t *testing.T) {
	for text, want := range map[string]clockOffset{
		"monotonic           0         0\nboottime            0         0\n": 0,
		"monotonic           7         0\nboottime       100000         5\n": 100_000e9 + 5,
		"monotonic           7         0\nboottime           -2 500000000\n": -1.5e9,
	} {
		if got, err := readClockOffset(fstest.MapFS{"timens_offsets": {Data: []byte(text)}}); err != nil || got != want {
			t.Errorf("%q: %d, %v", text, got, err)
		}
	}
	if got, err := readClockOffset(fstest.MapFS{"stat": {}}); err != nil || got != 0 {
		t.Errorf("a kernel without time namespaces: %d, %v", got, err)
	}
	for name, self := range map[string]fstest.MapFS{"no /proc": {}, "no boot time": {"timens_offsets": {}}} {
		if _, err := readClockOffset(self); !errors.Is(err, ErrUnsupported) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Times that cross between the process and the programs are those of the process's clock.
// TestSlowTimeNamespaces runs this test with clocks that differ from the host's.
func TestTimesAreThoseOfTheProcess(t *testing.T) {
	now := func() wire.Time {
		var ts unix.Timespec
		if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &ts); err != nil {
			t.Fatal(err)
		}
		return wire.Time(ts.Nano())
	}
	k := loadKernelFor(t, Options{LogSlots: 8})
	s, c := open(t, k, Key{replicaAddr(1), testShard}), testConfig(3, 1)
	if err := s.Arm(c, 0); err != nil {
		t.Fatal(err)
	}
	entry := toFollower(accept(c, testShard, 1, nil))
	for _, until := range []wire.Time{1, now() - 1} {
		s.AckUntil(until)
		if v, _ := hooks[0].run(t, k, entry); v != model.Pass || s.AckedAt() != 0 {
			t.Errorf("after the limit %d: verdict %d, acknowledged at %d", until, v, s.AckedAt())
		}
	}
	for _, ahead := range []wire.Time{5e9, 3600e9} {
		before := now()
		s.AckUntil(before + ahead)
		v, _ := hooks[0].run(t, k, entry)
		after := now()
		if at := s.AckedAt(); after < before+ahead && (v != model.Answer || at < before || at > after) {
			t.Errorf("before the limit: verdict %d, acknowledged at %d, between %d and %d", v, at, before, after)
		}
	}
	s.AckUntil(0)
	if v, _ := hooks[0].run(t, k, entry); v != model.Answer {
		t.Errorf("without a limit: verdict %d", v)
	}
}
