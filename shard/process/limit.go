package process

import (
	"io/fs"
	"math"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
)

// Limit returns how much memory a process may take that shares its machine with others of its kind:
// the limit of its cgroups or, if they have none, its part of the memory of the machine. It is at
// most the memory of the NUMA nodes to which the process is bound. It is 0 if the system does not
// say, which only Linux does.
func Limit(processes int) int64 { return limitIn(os.DirFS("/"), processes) }

func limitIn(root fs.FS, processes int) int64 {
	machine := machineMemory(root)
	limit := machine / int64(processes)
	if group, _ := tightestGroup(root); group > 0 && (machine == 0 || group < machine) {
		limit = group
	}
	if bound := boundMemory(root); bound > 0 {
		return min(limit, bound)
	}
	return limit
}

// LimitMayBeHidden reports whether the process sees no limit in its cgroups, and cannot see all
// cgroups above it. That is so in a container without a limit of its own.
func LimitMayBeHidden() bool { return limitMayBeHidden(os.DirFS("/")) }

func limitMayBeHidden(root fs.FS) bool {
	limit, _ := tightestGroup(root)
	return limit == 0 && slices.ContainsFunc(hierarchiesOf(root, "memory"), func(h hierarchy) bool {
		_, err := fs.Stat(root, path.Join(h.mount, "memory.max")) // the true root has no such file
		return err == nil
	})
}

// tightestGroup returns the lowest memory limit of the cgroups of this process, or 0, and that
// cgroup's directory. A system may have cgroups of both versions. memory.high counts, because the
// kernel throttles a process beyond it. Libraries such as automemlimit do not read it.
func tightestGroup(root fs.FS) (lowest int64, group string) {
	lowest = math.MaxInt64
	for _, h := range hierarchiesOf(root, "memory") {
		for dir := h.own; ; dir = path.Dir(dir) {
			for _, name := range []string{"memory.max", "memory.high", "memory.limit_in_bytes"} {
				if b, err := fs.ReadFile(root, path.Join(dir, name)); err == nil {
					if limit, err := strconv.ParseInt(strings.TrimSpace(string(b)), 10, 64); err == nil && limit > 0 && limit <= lowest { // else it is "max"
						lowest, group = limit, dir
					}
				}
			}
			if dir == h.mount || dir == "." {
				break
			}
		}
		// Version 1 also tells the limit of the cgroups that a container cannot see.
		if h.version1 {
			above := sumOfFields(root, path.Join(h.mount, "memory.stat"), "hierarchical_memory_limit")
			if above > 0 && above < lowest {
				lowest, group = above, h.mount
			}
		}
	}
	if lowest >= 1<<60 { // version 1 has a huge number for "none"
		return 0, ""
	}
	return lowest, group
}

// hierarchy is a tree of cgroups: its mount point, and the cgroup of this
// process.
type hierarchy struct {
	mount, own string
	version1   bool
}

// hierarchiesOf reads those that may have a controller from /proc.
func hierarchiesOf(root fs.FS, wanted string) (all []hierarchy) {
	groups := map[string]string{} // path of the process's cgroup, by controller; version 2 has none
	b, _ := fs.ReadFile(root, "proc/self/cgroup")
	for line := range strings.Lines(string(b)) {
		if f := strings.SplitN(strings.TrimSpace(line), ":", 3); len(f) == 3 {
			for controller := range strings.SplitSeq(f[1], ",") {
				groups[controller] = f[2]
			}
		}
	}
	mounts, _ := fs.ReadFile(root, "proc/self/mountinfo")
	for line := range strings.Lines(string(mounts)) {
		before, after, ok := strings.Cut(line, " - ")
		where, what := strings.Fields(before), strings.Fields(after)
		if !ok || len(where) < 5 || len(what) < 3 {
			continue
		}
		controller := ""
		switch {
		case what[0] == "cgroup2":
		case what[0] == "cgroup" && slices.Contains(strings.Split(what[2], ","), wanted):
			controller = wanted
		default:
			continue
		}
		mount := strings.TrimPrefix(where[4], "/")
		below, inside := strings.CutPrefix(groups[controller], strings.TrimSuffix(where[3], "/"))
		if !inside { // the mount does not show the cgroup: in a container its root is the container's cgroup
			below = ""
		}
		all = append(all, hierarchy{mount, path.Join(mount, below), controller != ""})
	}
	return all
}
