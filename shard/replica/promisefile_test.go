package replica

import (
	"errors"
	"testing"
	"time"
)

// A disk that hangs delays nobody for longer than times.DiskPatience. It gets no second write
// before it has completed the first, and is used again when it has.
func TestADiskThatHangsIsNotWaitedFor(t *testing.T) {
	var w writer
	answers, writes := make(chan struct{}), 0
	hang := func() error { writes++; <-answers; return nil }
	for range 3 {
		if err := w.do(time.Millisecond, hang); !errors.Is(err, ErrDiskHangs) {
			t.Errorf("while it hangs: %v", err)
		}
	}
	close(answers)
	broken := errors.New("broken")
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
		err := w.do(time.Minute, func() error { return broken })
		if errors.Is(err, broken) {
			break
		}
		if !errors.Is(err, ErrDiskHangs) || time.Now().After(deadline) {
			t.Fatalf("when it works again: %v", err)
		}
	}
	if writes != 1 {
		t.Errorf("%d writes at a time", writes)
	}
}
