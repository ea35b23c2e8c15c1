package spool

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

func TestWritesWaitOnlyAtTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, out := io.Pipe()
		got := make(chan []byte)
		go func() {
			time.Sleep(time.Minute)
			b, _ := io.ReadAll(r)
			got <- b
		}()
		w := New(t.Context(), out, 4)
		for i, want := range []time.Duration{0, 0, 0, time.Minute} {
			if _, err := w.Write([]byte{'a' + byte(i), ' '}); err != nil || w.Waited() != want {
				t.Fatalf("write %d: %v after %v", i, err, w.Waited())
			}
		}
		if err := errors.Join(w.Close(), out.Close()); err != nil {
			t.Fatal(err)
		}
		if b := <-got; string(b) != "a b c d " {
			t.Errorf("%q", b)
		}
	})
}

func TestCloseReportsWhatWasNotWritten(t *testing.T) {
	for _, want := range []error{io.ErrClosedPipe, context.Canceled} {
		ctx, cancel := context.WithCancel(t.Context())
		r, out := io.Pipe()
		w := New(ctx, out, 4)
		if _, err := w.Write([]byte("a")); err != nil {
			t.Fatal(err)
		}
		if errors.Is(want, context.Canceled) {
			cancel()
		} else {
			_ = r.Close()
		}
		if err := w.Close(); !errors.Is(err, want) {
			t.Errorf("%v, want %v", err, want)
		}
		cancel()
		_ = r.Close()
	}
}
