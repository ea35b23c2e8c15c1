package main_test

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// withSettings writes the configuration files of three nodes, with more settings.
func withSettings(t *testing.T, settings string) *processes {
	p := newProcesses(t)
	p.configure("offload: off\n" + settings)
	return p
}

// reports waits until the health of a node has a text.
func (p *processes) reports(i int, text string) {
	p.t.Helper()
	var said string
	for end := time.Now().Add(patience); !strings.Contains(said, text); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(end) {
			p.t.Fatalf("node %d does not report %q: %s", i, text, said)
		}
		out, errs, _ := run(p.t, "health", "--admin", p.admin(i))
		said = out + errs
	}
}

// stopAll stops all nodes in order, and returns their logs.
func (p *processes) stopAll() (said [3]string) {
	p.t.Helper()
	p.signal(syscall.SIGTERM)
	for i, n := range p.nodes {
		if err := n.Wait(); err != nil {
			p.t.Errorf("node %d: %v\n%s", i, err, n.Log())
		}
		said[i] = n.Log()
	}
	return said
}

// each applies a change to the files of all nodes that match a pattern.
func (p *processes) each(pattern string, change func(path string) error) {
	p.t.Helper()
	for i := range p.nodes {
		paths, _ := filepath.Glob(filepath.Join(p.disk(i), pattern))
		if len(paths) == 0 {
			p.t.Fatalf("node %d has no %s", i, pattern)
		}
		for _, path := range paths {
			succeeds(p.t, change(path))
		}
	}
}

// removeAll removes a directory although a node may be writing it again.
func removeAll(path string) error {
	if err := os.RemoveAll(path); !errors.Is(err, syscall.ENOTEMPTY) {
		return err
	}
	return removeAll(path)
}

// onRing applies a change to the target of a link.
func onRing(change func(string) error) func(string) error {
	return func(link string) error {
		path, err := os.Readlink(link)
		return errors.Join(err, change(path))
	}
}

// Files of all nodes are lost while the nodes are idle. They say so, and save their data again.
// Then all are killed, and nothing is missing.
func TestSlowLostFilesAreReportedAndWrittenAgain(t *testing.T) {
	t.Parallel()
	truncate := func(path string) error { return os.Truncate(path, 0) }
	for name, c := range map[string]struct {
		durability, pattern string
		change              func(string) error
		says                string
	}{
		"directory":      {"sync", "", removeAll, "was removed"},
		"promise":        {"sync", "promise-1", os.Remove, "promise-1 was removed"},
		"node log":       {"sync", "nodelog", removeAll, "nodelog was removed"},
		"segments":       {"async", "journal-*/log-*", os.Remove, "/log-0"},
		"ring":           {"async", "journal-*/ring", onRing(os.Remove), "RemoveIPC=no"},
		"truncated ring": {"async", "journal-*/ring", onRing(truncate), "was truncated"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := withSettings(t, "durability: "+c.durability)
			p.start()
			p.must("put", keyOf(0), "1")
			p.must("put", keyOf(1), "1")
			for i := range p.nodes {
				p.healthy(i)
			}
			p.each(c.pattern, c.change)
			for i := range p.nodes {
				p.reports(i, c.says)
				p.reports(i, "nothing is lost")
			}
			p.must("put", "after", "1")
			p.must("dump", filepath.Join(p.dir, "dump"))
			p.kill()
			p.start()
			if got := p.must("count"); got != "3\n" {
				t.Errorf("%q keys", got)
			}
			p.stopAll()
		})
	}
}

func TestSlowFilesAreCheckedAtTheStop(t *testing.T) {
	t.Parallel()
	p := withSettings(t, "durability: sync")
	p.start()
	p.must("put", keyOf(0), "1")
	p.must("put", keyOf(1), "1")
	for i := range p.nodes {
		p.healthy(i)
	}
	p.each("", removeAll)
	for i, said := range p.stopAll() {
		if !strings.Contains(said, "was removed") || !strings.Contains(said, "cause=disk") {
			t.Errorf("node %d says:\n%s", i, said)
		}
	}
	p.start()
	if got := p.must("count"); got != "2\n" {
		t.Errorf("%q keys", got)
	}

	// The nodes follow directories that are renamed.
	p.each("", func(path string) error { return os.Rename(path, path+"-away") })
	p.reports(0, "was renamed to")
	p.must("put", "after", "1")
	for i, said := range p.stopAll() {
		if !strings.Contains(said, "its next start may not find its data") {
			t.Errorf("node %d says:\n%s", i, said)
		}
		succeeds(t, os.Rename(p.disk(i)+"-away", p.disk(i)))
	}
	p.start()
	if got := p.must("count"); got != "3\n" {
		t.Errorf("%q keys", got)
	}
	p.stopAll()
}

// While no node can save its data, no write is acknowledged.
func TestSlowWritesWaitForAReplacedDirectory(t *testing.T) {
	t.Parallel()
	p := withSettings(t, "durability: sync")
	p.start()
	p.must("put", "k", "v")
	for i := range p.nodes {
		p.healthy(i)
	}
	p.signal(syscall.SIGSTOP) // so that no node finds the place empty
	p.stopped()
	p.each("", func(path string) error {
		return errors.Join(os.RemoveAll(path), os.MkdirAll(filepath.Join(path, "other"), 0o700))
	})
	p.signal(syscall.SIGCONT)
	for i := range p.nodes {
		p.reports(i, "another directory is in its place")
	}
	if _, _, exit := run(t, append([]string{"put", "l", "v", "--timeout", "1s"}, p.reach()...)...); exit == 0 {
		t.Error("a write is acknowledged that is on no disk")
	}
	p.each("other", os.Remove)
	p.must("put", "l", "v")
	p.stopAll()
	p.start()
	if got := p.must("count"); got != "2\n" {
		t.Errorf("%q keys", got)
	}
	p.stopAll()
}

// loopDisk mounts a file system of its own. It returns a function that freezes or thaws it.
func loopDisk(t *testing.T, path string) (fsfreeze func(flag string)) {
	image := path + ".img"
	succeeds(t, os.Mkdir(path, 0o700), os.WriteFile(image, nil, 0o600), os.Truncate(image, 256<<20))
	for _, args := range [][]string{{"mkfs.ext4", "-q", image}, {"mount", "-o", "loop", image, path}} {
		out, err := exec.Command(args[0], args[1:]...).CombinedOutput()
		if err != nil && os.Getenv("ANODE_BPF_REQUIRED") != "1" {
			t.Skipf("only root can make a file system: %v, %s", err, out)
		} else if err != nil {
			t.Fatalf("%v: %v, %s", args, err, out)
		}
	}
	t.Cleanup(func() {
		_ = exec.Command("fsfreeze", "-u", path).Run()
		_ = syscall.Unmount(path, syscall.MNT_DETACH)
	})
	return func(flag string) { succeeds(t, exec.Command("fsfreeze", flag, path).Run()) }
}

// A write to a frozen file system blocks. The node goes on answering, also through garbage
// collections, which the large values cause.
func TestSlowANodeSurvivesAFrozenFileSystem(t *testing.T) {
	t.Parallel()
	p := withSettings(t, "durability: sync")
	fsfreeze := loopDisk(t, p.disk(0))
	p.start()
	p.must("put", "k", "v")
	p.healthy(0)
	fsfreeze("-f")
	p.must("put", "k", "v")
	db := p.open()
	for range 30 {
		succeeds(t, db.Put(within(t, patience), "k", make([]byte, 500_000)))
	}
	p.reports(0, "the disk ")
	if out, errs, exit := run(t, "health", "--live", "--admin", p.admin(0)); exit != 0 {
		t.Errorf("a supervisor would restart the node: %s%s", out, errs)
	}
	fsfreeze("-u")
	p.healthy(0)
	p.stopAll()
}
