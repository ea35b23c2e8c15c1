package budget

import (
	"strings"
	"testing"
)

func TestLargeAccountsLeaveRoomForSmallOnes(t *testing.T) {
	const mib = 1 << 20
	b := New(8 * mib)
	first, second, third := b.Account(), b.Account(), b.Account()
	for i, step := range []struct {
		a     *Account
		bytes int
		err   string
	}{
		{&first, 4*mib + grain, "more than 4194304 bytes"},
		{&first, 4 * mib, ""},
		{&second, 3*mib + grain, "> 8388608 bytes"},
		{&second, 3 * mib, ""},
		{&third, small + grain, "> 8388608 bytes"},
		{&third, small, ""},
	} {
		before := step.a.Held()
		err := step.a.Set(step.bytes)
		if (err == nil) != (step.err == "") || err != nil && (!strings.Contains(err.Error(), step.err) || step.a.Held() != before) {
			t.Fatalf("step %d: %v, with %d bytes", i, err, step.a.Held())
		}
	}
	first.Force(8 * mib)
	if tiny := b.Account(); tiny.Set(grain-1) != nil || tiny.Add(1) == nil {
		t.Error("only what is below a grain is free")
	}
	for _, a := range []*Account{&first, &second, &third} {
		a.Release()
	}
	if b.Used() != 0 {
		t.Errorf("%d bytes are left", b.Used())
	}
}
