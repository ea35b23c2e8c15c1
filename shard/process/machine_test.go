package process

import (
	"testing"
	"testing/fstest"
)

// The machine has 8 GiB, of which 2 GiB are in its second NUMA node.
func TestTheLimitIsWhatTheProcessCanGet(t *testing.T) {
	const numa, group = "sys/devices/system/node/", "sys/fs/cgroup/"
	const second = "Mems_allowed_list:\t1\n"
	type files = map[string]string
	for name, c := range map[string]struct {
		files  files
		want   int64
		hidden bool
	}{
		"all of it":             {nil, 8 * gib, false},
		"huge pages":            {files{"proc/meminfo": "MemTotal: 8388608 kB\nHugetlb: 3145728 kB\n"}, 5 * gib, false},
		"a cpuset":              {files{"proc/self/status": second}, 2 * gib, false},
		"with huge pages":       {files{"proc/self/status": second, numa + "node1/hugepages/hugepages-1048576kB/nr_hugepages": "1\n"}, gib, false},
		"with a higher limit":   {files{"proc/self/status": second, group + "memory.max": "4294967296\n"}, 2 * gib, false},
		"with a lower limit":    {files{"proc/self/status": second, group + "memory.max": "1073741824\n"}, gib, false},
		"a policy that binds":   {files{"proc/self/numa_maps": "00400000 bind=static:0 file=/anode\n"}, 6 * gib, false},
		"a policy that prefers": {files{"proc/self/numa_maps": "00400000 prefer:0 file=/anode\n"}, 8 * gib, false},
		"a container":           {files{group + "memory.max": "max\n"}, 8 * gib, true},
		"one of version 1": {files{
			"proc/self/mountinfo": "29 23 0:26 / /sys/fs/cgroup rw - cgroup cgroup rw,memory\n",
			group + "memory.stat": "hierarchical_memory_limit 1073741824\n",
		}, gib, false},
	} {
		root := fstest.MapFS{
			"proc/meminfo":         {Data: []byte("MemTotal: 8388608 kB\n")},
			"proc/self/status":     {Data: []byte("Mems_allowed_list:\t0-1\n")},
			"proc/self/cgroup":     {Data: []byte("0::/\n")},
			"proc/self/mountinfo":  {Data: []byte("29 23 0:26 / /sys/fs/cgroup rw - cgroup2 cgroup2 rw\n")},
			numa + "has_memory":    {Data: []byte("0-1\n")},
			numa + "node0/meminfo": {Data: []byte("Node 0 MemTotal: 6291456 kB\n")},
			numa + "node1/meminfo": {Data: []byte("Node 1 MemTotal: 2097152 kB\n")},
		}
		for file, text := range c.files {
			root[file] = &fstest.MapFile{Data: []byte(text)}
		}
		if got, hidden := limitIn(root, 1), limitMayBeHidden(root); got != c.want || hidden != c.hidden {
			t.Errorf("%s: the limit is %d MiB, want %d; one may be hidden: %v", name, got/mib, c.want/mib, hidden)
		}
	}
}
