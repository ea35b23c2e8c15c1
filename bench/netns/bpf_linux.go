package netns

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/shard/offload"
	"github.com/anodekv/anode/shard/server"
)

// keepsEntries reports whether the kernel programs of the nodes store entries that outlive the
// processes.
func (c *Config) keepsEntries() bool {
	return c.Durability == server.Async && c.Offload != offload.Off
}

// bpfDir is the BPF file system of a lab. The one of the machine is hidden from processes that
// `ip netns exec` starts. Each node has a directory in it.
func bpfDir(name string) string { return filepath.Join(dirOf(name), "bpf") }

func (s *state) mountBPF() error {
	if !s.Config.keepsEntries() {
		return nil
	}
	dir := bpfDir(s.Config.Name)
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	if err := unix.Mount("bpf", dir, "bpf", 0, ""); err != nil {
		return fmt.Errorf("a BPF file system: %w", err)
	}
	for _, n := range s.Nodes {
		if err := os.Mkdir(filepath.Join(dir, n.Name), 0o700); err != nil {
			return err
		}
	}
	return nil
}

func unmountBPF(name string) error {
	err := unix.Unmount(bpfDir(name), unix.MNT_DETACH)
	if errors.Is(err, unix.ENOENT) || errors.Is(err, unix.EINVAL) {
		return nil // it was not mounted
	}
	return err
}

// RemovePinnedOf deletes the entries that the kernel keeps for one replica, if there are any. Its
// node must not run.
func (l *Lab) RemovePinnedOf(shard, replica int) error {
	return l.removePinned("*", fmt.Sprintf("*-%d-%d", shard, replica))
}

// RemovePinnedOn deletes the entries that the kernel keeps for one node, which must not run.
func (l *Lab) RemovePinnedOn(i int) error { return l.removePinned(l.Nodes()[i].Name, "*") }

func (l *Lab) removePinned(nodes, replicas string) error {
	dirs, err := filepath.Glob(filepath.Join(bpfDir(l.state.Config.Name), nodes, replicas))
	for _, dir := range dirs {
		err = errors.Join(err, os.RemoveAll(dir))
	}
	return err
}

// RemovePinned deletes the entries that the kernel keeps for the nodes, as a reboot does. No node
// may run. It fails if there are none.
func (l *Lab) RemovePinned() error {
	dirs, err := filepath.Glob(filepath.Join(bpfDir(l.state.Config.Name), "*", "*-*-*"))
	if len(dirs) == 0 {
		return errors.New("the nodes have pinned nothing")
	}
	for _, dir := range dirs {
		err = errors.Join(err, os.RemoveAll(dir))
	}
	return err
}
