package process

import (
	"context"
	"io/fs"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/anodekv/anode/internal/wait"
)

// watchNeighbors records what the process's cgroup leaves to it, until the context ends.
func (m *Memory) watchNeighbors(ctx context.Context, root fs.FS) {
	const looks = 4 // for each one at the limit, which can change, too
	var limit int64
	var dir string
	for i, tick := 0, time.Tick(memoryCheck/looks); ; i++ {
		if i%looks == 0 {
			limit, dir = tightestGroup(root)
		}
		left := int64(math.MaxInt64)
		if limit > 0 {
			// A configured limit above that of the cgroup is the operator's decision, as with swap.
			left = max(limit, m.Plan().Limit) - m.neighbors(root, dir)
		}
		m.leftInGroup.Store(left)
		if !wait.For(ctx, tick) {
			return
		}
	}
}

// neighbors returns the memory in a cgroup that a node cannot plan: all that is neither its own nor
// a cache that the kernel takes back. Examples are its Redis server, a dump in a tmpfs, the rings
// of other nodes, and the buffers of connections.
func (m *Memory) neighbors(root fs.FS, dir string) int64 {
	own := sumOfFields(root, "proc/self/status", "RssAnon:", "VmPTE:") << 10
	if own == 0 {
		return 0
	}
	own += m.Rings.Load()
	stat := path.Join(dir, "memory.stat")
	total := path.Join(dir, "memory.current")
	used := numberIn(root, total)
	var caches int64
	if used > 0 {
		own += m.Maps.Load()
		caches = sumOfFields(root, stat, "active_file", "inactive_file", "slab_reclaimable")
	} else {
		// Version 1 does not say which memory of the kernel is a cache. Most of it can be.
		total = path.Join(dir, "memory.usage_in_bytes")
		used = numberIn(root, total)
		caches = sumOfFields(root, stat, "total_active_file", "total_inactive_file") + numberIn(root, path.Join(dir, "memory.kmem.usage_in_bytes"))
	}
	used = min(used, numberIn(root, total)) // a cache may have been freed meanwhile
	return max(used-caches-own, 0)
}

// sumOfFields adds the numbers that follow some names in a file. Missing ones count as 0.
func sumOfFields(root fs.FS, file string, names ...string) (sum int64) {
	b, _ := fs.ReadFile(root, file)
	for line := range strings.Lines(string(b)) {
		if f := strings.Fields(line); len(f) > 1 && slices.Contains(names, f[0]) {
			n, _ := strconv.ParseInt(f[1], 10, 64)
			sum += n
		}
	}
	return sum
}
