package process

import (
	"context"
	"fmt"
	"testing"
	"testing/fstest"
)

// The cgroup has 1 GiB. The node takes 300 MiB of it, with its rings. The rest of its shared memory
// is its program in a tmpfs, for which another cgroup pays.
func TestNeighborsInAControlGroupCount(t *testing.T) {
	ended, end := context.WithCancel(t.Context())
	end()
	const version1, version2 = "memory.usage_in_bytes", "memory.current"
	for name, c := range map[string]struct {
		file        string
		used        int64
		stat        string // each field has 200 MiB
		limit, less int64
	}{
		"alone":            {version2, 900 * mib, "active_file %d\ninactive_file %[1]d\nslab_reclaimable %[1]d", gib, 0},
		"another process":  {version2, 900 * mib, "anon %d", gib, 600 * mib},
		"shared memory":    {version2, 900 * mib, "file %d\nshmem %[1]d", gib, 600 * mib},
		"the kernel":       {version2, 900 * mib, "sock %d\nslab_unreclaimable %[1]d", gib, 600 * mib},
		"version 1":        {version1, 900 * mib, "total_cache %d\ntotal_shmem %[1]d", gib, 600 * mib},
		"version 1, alone": {version1, 700 * mib, "total_active_file %d\ntotal_inactive_file %[1]d", gib, 0},
		"room beside it":   {version2, 700 * mib, "anon %d", 512 * mib, 0},
		"too little of it": {version2, 1000 * mib, "anon %d", 512 * mib, 188 * mib},
	} {
		m := NewMemory(c.limit, 1)
		m.Rings.Store(100 * mib)
		alone := m.within(gib)
		m.watchNeighbors(ended, fstest.MapFS{
			"proc/self/cgroup":              {Data: []byte("0::/pod/node\n")},
			"proc/self/mountinfo":           {Data: []byte("29 23 0:26 / /sys/fs/cgroup rw - cgroup2 cgroup2 rw\n")},
			"proc/self/status":              {Data: []byte("RssAnon:\t  204800 kB\nRssShmem:\t  153600 kB\n")},
			"sys/fs/cgroup/pod/memory.max":  {Data: []byte("1073741824\n")},
			"sys/fs/cgroup/pod/memory.stat": {Data: fmt.Appendf(nil, c.stat, 200*mib)},
			"sys/fs/cgroup/pod/" + c.file:   {Data: fmt.Appendln(nil, c.used)},
		})
		m.measured(300*mib, 0)
		less, full := alone-m.within(gib), m.Share()(mib) <= mib
		if less != c.less || full != (c.less > 0) {
			t.Errorf("%s: the heap may take %d MiB less; full: %v", name, less/mib, full)
		}
	}
}
