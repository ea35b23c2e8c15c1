package process

import (
	"context"
	"fmt"
	"testing"
	"testing/fstest"
)

// The group has 1 GiB, and the node's process takes 300 MiB of it.
func TestNeighborsInAControlGroupCount(t *testing.T) {
	ended, end := context.WithCancel(t.Context())
	end()
	for name, c := range map[string]struct {
		stat        string
		limit, less int64
	}{
		"alone":            {fmt.Sprintf("anon %d\nanon_thp %[1]d\nfile %[1]d\n", 300*mib), gib, 0},
		"another process":  {fmt.Sprint("anon ", 900*mib), gib, 600 * mib},
		"connections":      {fmt.Sprint("anon ", 300*mib, "\nsock ", 600*mib), gib, 600 * mib},
		"version 1":        {fmt.Sprint("rss ", 900*mib, "\ntotal_rss ", 900*mib), gib, 600 * mib},
		"room beside it":   {fmt.Sprint("anon ", 700*mib), 512 * mib, 0},
		"too little of it": {fmt.Sprint("anon ", 1000*mib), 512 * mib, 188 * mib},
	} {
		m := NewMemory(c.limit, 1)
		alone := m.within(gib)
		m.watchNeighbors(ended, fstest.MapFS{
			"proc/self/cgroup":              {Data: []byte("0::/pod/node\n")},
			"proc/self/mountinfo":           {Data: []byte("29 23 0:26 / /sys/fs/cgroup rw - cgroup2 cgroup2 rw\n")},
			"proc/self/status":              {Data: []byte("RssAnon:\t  307200 kB\n")},
			"sys/fs/cgroup/pod/memory.max":  {Data: []byte("1073741824\n")},
			"sys/fs/cgroup/pod/memory.stat": {Data: []byte(c.stat)},
		})
		m.measured(300*mib, 0)
		less, full := alone-m.within(gib), m.Share()(mib) <= mib
		if less != c.less || full != (c.less > 0) {
			t.Errorf("%s: the heap may take %d MiB less; full: %v", name, less/mib, full)
		}
	}
}
