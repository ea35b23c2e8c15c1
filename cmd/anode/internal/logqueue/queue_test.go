package logqueue

import (
	"bufio"
	"fmt"
	"io"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

const patience = time.Minute

func note(dropped int, why error) []byte { return fmt.Appendf(nil, "dropped %d: %v\n", dropped, why) }

// Each line is either written or counted, in the place where it is missing.
func TestLinesAreDroppedAndCountedWhileTheOutputBlocks(t *testing.T) {
	const lines = 3000
	from, to := io.Pipe()
	w := New(to, note)
	for i := range lines {
		fmt.Fprintf(w, "%d %s\n", i, strings.Repeat("x", 1000))
	}
	w.Flush(time.Millisecond) // it gives up
	go func() {
		w.Flush(patience)
		_ = to.Close()
	}()
	next, dropped := 0, 0
	for in := bufio.NewScanner(from); in.Scan(); {
		var n int
		if _, err := fmt.Sscanf(in.Text(), "dropped %d: the output was blocked", &n); err == nil {
			dropped += n
			continue
		}
		next++
		if _, err := fmt.Sscan(in.Text(), &n); err != nil || n < next+dropped-1 {
			t.Fatalf("line %d follows %d written and %d dropped ones: %v", n, next-1, dropped, err)
		}
	}
	if next+dropped != lines || dropped == 0 || next < maxBytes/1010 {
		t.Errorf("%d lines are written and %d dropped, of %d", next, dropped, lines)
	}
}

// disk takes bytes as long as it has room.
type disk struct {
	sync.Mutex
	room int
	text string
}

func (d *disk) Write(p []byte) (n int, err error) {
	d.Lock()
	defer d.Unlock()
	if n = min(len(p), d.room); n < len(p) {
		err = syscall.ENOSPC
	}
	d.room, d.text = d.room-n, d.text+string(p[:n])
	return n, err
}

// The report needs no further line, and begins a line of its own.
func TestFailedWritesAreReportedWhenTheOutputWorksAgain(t *testing.T) {
	d := &disk{room: 6}
	w := New(d, note)
	for _, line := range []string{"one", "two", "three"} {
		fmt.Fprintln(w, line)
	}
	w.Flush(patience)
	const want = "one\ntw\ndropped 2: no space left on device\n"
	for text, began := "", time.Now(); text != want; time.Sleep(10 * time.Millisecond) {
		if time.Since(began) > patience {
			t.Fatalf("%q, want %q", text, want)
		}
		d.Lock()
		d.room, text = 1000, d.text
		d.Unlock()
	}
}
