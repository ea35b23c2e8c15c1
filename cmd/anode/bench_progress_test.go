package main

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestBenchLogsItsProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		p := &progressLog{&out, time.Now()}
		for second := 1; second < 70; second++ {
			time.Sleep(time.Second)
			fmt.Fprintf(p, "\r\x1b[K%d s", second)
		}
		if out.String() != "30 s\n60 s\n" {
			t.Errorf("%q", &out)
		}
	})
}
