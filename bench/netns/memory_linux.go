package netns

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
)

// memoryLimit returns the limit that [Config.Env] gives the nodes in MiB, or 0. The lab holds them
// to it with cgroups, so that the kernel kills one that takes more.
func (c *Config) memoryLimit() (mib int64) {
	for _, v := range c.Env {
		var n int64
		if _, err := fmt.Sscanf(v, "ANODE_MEMORY_LIMIT=%dMiB", &n); err == nil {
			mib = n
		}
	}
	return mib
}

// confine moves a node's process to its cgroup, if it has a memory limit.
func (c *Config) confine(node string, pid int) error {
	if c.memoryLimit() == 0 {
		return nil
	}
	all, err := hierarchiesOf("/proc/self/mountinfo", "memory")
	if len(all) == 0 {
		return errors.Join(err, errors.New("no control groups can limit the memory of the nodes"))
	}
	h, file := slices.MinFunc(all, func(a, b hierarchy) int { return a.version - b.version }), "memory.limit_in_bytes"
	if h.version == 2 {
		file, err = "memory.max", os.WriteFile(filepath.Join(h.at, "cgroup.subtree_control"), []byte("+memory"), 0)
	}
	group := h.group(c.Name, node)
	return errors.Join(err, os.MkdirAll(group, 0o755), os.WriteFile(filepath.Join(group, file), fmt.Append(nil, c.memoryLimit()<<20), 0), move(group, pid))
}
