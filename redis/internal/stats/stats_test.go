package stats

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"
)

func TestEachTimeFallsIntoTheFirstBucketThatCoversIt(t *testing.T) {
	for b := range buckets {
		last := time.Duration(bound(b)) * time.Microsecond
		if bucketOf(last) != b || bucketOf(last+1) != min(b+1, buckets-1) {
			t.Errorf("bucket %d ends at %v, which falls into %d, and the next time into %d", b, last, bucketOf(last), bucketOf(last+1))
		}
	}
	if bucketOf(0) != 0 || bucketOf(1000*time.Hour) != buckets-1 {
		t.Error("the ends")
	}
}

func TestSummary(t *testing.T) {
	table := NewTable([]string{"get"}, nil)
	for i := range int64(100) {
		table.Find("get", nil).Called(i, time.Duration(i+1)*time.Millisecond)
	}
	s := table.Summaries()[0]
	got := fmt.Sprint(s.Calls, s.Time, s.Percentile(50), s.Percentile(99), maps.Collect(s.Cumulative()))
	if want := "100 5.05s 57344 114688 map[1024:1 2048:2 4096:4 8192:8 16384:16 32768:32 65536:65 131072:100]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestScriptsCannotBreakOrInflateTheErrors(t *testing.T) {
	for reply, want := range map[string]string{
		"+OK\r\n": "", "-MY_CODE text\r\n": "MY_CODE", "-word\r\n": "ERR", "-a:1 b\r\n": "ERR", "- a\r\n": "ERR",
		"-" + strings.Repeat("A", 40) + " b\r\n": "ERR",
	} {
		if got := Code([]byte(reply)); got != want {
			t.Errorf("%q has the code %q", reply, got)
		}
	}
	var e Errors
	for i := range 1000 {
		e.Add(fmt.Sprint("E", i), 1)
	}
	if byCode, sum := e.Counts(); len(byCode) != maxCodes+1 || sum != 1000 {
		t.Errorf("%d codes for %d errors", len(byCode), sum)
	}
}
