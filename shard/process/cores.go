package process

import (
	"bytes"
	"fmt"
	"io/fs"
	"math"
)

// IdleCores returns how many cores all processes of the machine have left idle in the last minute,
// or infinity if that is not known. proc is /proc. The load average also counts threads that wait
// for a disk, so the result can be too low.
func IdleCores(proc fs.FS) float64 {
	// The load is that of the whole machine, also if this process may use only some of its cores.
	stat, _ := fs.ReadFile(proc, "stat")
	cores := bytes.Count(stat, []byte("\ncpu"))
	averages, _ := fs.ReadFile(proc, "loadavg")
	var load float64
	if _, err := fmt.Sscan(string(averages), &load); err != nil || cores == 0 {
		return math.Inf(1)
	}
	return max(0, float64(cores)-load)
}
