package doctor

import (
	"fmt"
	"strconv"
	"strings"
)

// neighbourTables warns if a neighbour table is half full, or has overflowed. Each client host in
// the node's subnet takes an entry, and Linux cannot send to a host for which it has no room.
func (m *Machine) neighbourTables() (found []Finding) {
	for _, table := range []struct{ family, statistics string }{{"ipv4", "arp_cache"}, {"ipv6", "ndisc_cache"}} {
		// Only the first network namespace has these files. All others share its tables.
		limit, _ := strconv.ParseInt(m.read("proc/sys/net/"+table.family+"/neigh/default/gc_thresh3"), 10, 64)
		entries, overflows := neighbourCounts(m.read("proc/net/stat/" + table.statistics))
		if limit == 0 || entries < limit/2 && (overflows == 0 || limit > defaultNeighbours) {
			continue
		}
		f := ok("neighbour table", "%d of %d entries for %s; overflows since the boot: %d", entries, limit, table.family, overflows)
		found = append(found, f.warn("when the table is full, the host cannot answer further clients in its subnet",
			fmt.Sprintf("sysctl -w net.%[1]s.neigh.default.gc_thresh2=%[2]d net.%[1]s.neigh.default.gc_thresh3=%[3]d", table.family, 4*limit, 8*limit)))
	}
	return found
}

// defaultNeighbours is the limit of Linux. After it was raised, earlier overflows say nothing.
const defaultNeighbours = 1024

// neighbourCounts reads the statistics of a table. They have a heading, and a row for each CPU. The
// number of entries is the same in all rows.
func neighbourCounts(statistics string) (entries, overflows int64) {
	heading, rows, _ := strings.Cut(statistics, "\n")
	names := strings.Fields(heading)
	for row := range strings.Lines(rows) {
		fields := strings.Fields(row)
		for i := range min(len(names), len(fields)) {
			n, _ := strconv.ParseInt(fields[i], 16, 64)
			switch names[i] {
			case "entries":
				entries = n
			case "table_fulls":
				overflows += n
			}
		}
	}
	return entries, overflows
}
