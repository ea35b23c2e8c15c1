package process

import (
	"math"
	"testing"
	"testing/fstest"
)

func TestIdleCores(t *testing.T) {
	for load, want := range map[string]float64{"0.50 1.00 3.00 1/99 7\n": 1.5, "9.00 1.00 3.00 1/99 7\n": 0, "": math.Inf(1)} {
		proc := fstest.MapFS{"stat": {Data: []byte("cpu  2\ncpu0 1\ncpu1 1\nintr 5\n")}, "loadavg": {Data: []byte(load)}}
		if got := IdleCores(proc); got != want {
			t.Errorf("%q: %v cores are idle, want %v", load, got, want)
		}
	}
}
