package doctor

import (
	"fmt"
	"strings"
	"testing"
)

func TestNeighbourTables(t *testing.T) {
	for _, c := range []struct {
		entries, overflows, limit int
		want                      State
	}{{20, 0, 1024, ""}, {600, 0, 1024, Warn}, {20, 7, 1024, Warn}, {600, 7, 8192, ""}, {5000, 0, 8192, Warn}} {
		for family, statistics := range map[string]string{"ipv4": "arp_cache", "ipv6": "ndisc_cache"} {
			p := healthy()
			p.write("proc/sys/net/"+family+"/neigh/default/gc_thresh3", fmt.Sprintln(c.limit))
			p.write("proc/net/stat/"+statistics, fmt.Sprintf("entries allocs table_fulls\n%08x 00000fff %08x\n%08[1]x 00000fff 00000000\n", c.entries, c.overflows))
			if f := p.finding(t, "neighbour table"); f.State != c.want || c.want == Warn && !strings.Contains(f.Fix, family) {
				t.Errorf("%+v: %+v", c, f)
			}
		}
	}
}
