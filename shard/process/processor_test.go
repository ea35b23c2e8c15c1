package process

import (
	"fmt"
	"math"
	"testing"
	"testing/fstest"
	"time"
)

func TestSpareProcessorTime(t *testing.T) {
	const version2 = "1 0 0:1 / /cg rw - cgroup2 cgroup2 rw\n"
	const version1 = "1 0 0:1 / /cg rw - cgroup cgroup rw,cpu,cpuacct\n"
	for name, c := range map[string]struct {
		files   map[string]string
		threads int
		waited  time.Duration // by each of two threads
		want    Cores
	}{
		"other processes take the rest": {nil, 8, time.Second / 4, Cores{3, 0.5, 1.5, 0.25}},
		"a hidden quota":                {nil, 8, time.Second, Cores{0.5, 0.5, 0, 1}},
		"few threads":                   {nil, 1, 0, Cores{1, 0.5, 0.5, 0}},
		"a quota above the own cgroup": {map[string]string{
			"proc/self/mountinfo": version2, "proc/self/cgroup": "0::/a/b\n", "cg/a/b/cpu.max": "max 100000\n", "cg/a/cpu.max": "60000 100000\n",
		}, 2, 0, Cores{0.6, 0.5, 0.1, 0}},
		"a quota of version 1": {map[string]string{
			"proc/self/mountinfo": version1, "proc/self/cgroup": "3:cpu,cpuacct:/a\n", "cg/a/cpu.cfs_quota_us": "5000\n", "cg/a/cpu.cfs_period_us": "10000\n",
			"cg/cpu.cfs_quota_us": "-1\n", "cg/cpu.cfs_period_us": "100000\n",
		}, 2, 0, Cores{0.5, 0.5, 0, 0}},
	} {
		root := fstest.MapFS{"proc/self/status": {Data: []byte("Name:\tanode\nCpus_allowed_list:\t0-1,3\n")}}
		for file, text := range c.files {
			root[file] = &fstest.MapFile{Data: []byte(text)}
		}
		m := ProcessorMeter{Root: root}
		var got Cores
		for i := range 2 { // each processor is idle for half of two seconds, partly for its disk
			stat := "cpu  9 9 9 9999 9\n"
			for number := range 4 {
				stat += fmt.Sprintf("cpu%d 1 2 3 %d %d 6 7\n", number, 500+80*i, 20*i)
			}
			root["proc/stat"] = &fstest.MapFile{Data: []byte(stat + "intr 1 2 3 4 5 6 7\n")}
			for _, thread := range []string{"7", "8"} {
				root["proc/self/task/"+thread+"/schedstat"] = &fstest.MapFile{Data: fmt.Appendf(nil, "1 %d 3\n", c.waited*time.Duration(i))}
			}
			var ok bool
			if got, ok = m.Measure(time.Unix(int64(2*i), 0), time.Duration(i)*time.Second, c.threads); ok != (i > 0) {
				t.Errorf("%s: measurement %d counts: %v", name, i, ok)
			}
		}
		if math.Abs(got.Limit-c.want.Limit)+math.Abs(got.Used-c.want.Used)+math.Abs(got.Spare-c.want.Spare)+math.Abs(got.Waited-c.want.Waited) > 1e-9 {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}

func TestHiddenQuotaOnABusyMachine(t *testing.T) {
	for name, c := range map[string]struct {
		used, waited, idle float64
		want               bool
	}{
		"a small quota, and the machine is nearly full": {0.08, 0.9, 0.2, true},
		"a large quota, and the machine has room":       {0.45, 0.55, 0.5, true},
		"a load in bursts":                              {0.5, 0.6, 0.2, false},
		"a full machine":                                {0.08, 0.9, 0.05, false},
		"a nearly idle node":                            {0.02, 0.2, 1, false},
	} {
		if got := (Cores{Used: c.used, Waited: c.waited}).limited(c.idle); got != c.want {
			t.Errorf("%s: limited is %v", name, got)
		}
	}
}
