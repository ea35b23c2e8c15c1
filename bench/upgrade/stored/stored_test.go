//go:build linux

package stored

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/anodekv/anode/bench/launch"
)

type release struct {
	commit string
	// level is its newest feature level. The first release had none.
	level int
}

var releases = []release{
	{"204c931", 0}, {"7e64ab8", 6}, {"1cb7ce4e", 12}, {"9eaea2f9", 13}, {"33ce8261", 15}, {"66d01a84", 16}, {"d5515ba5", 17},
	{"49d7ff04", 18},
}

// The levels from which releases store users, moved slots, and long members of Redis collections.
const usersLevel, slotsLevel, longMembersLevel = 10, 12, 13

// nodeLogLevel is the level of the first release with a node log.
const nodeLogLevel = 18

const (
	// readerKey is the credential of a user who may read the keys that begin with "checkpoint/".
	readerKey = "reader.key"
	ringDir   = "/dev/shm"
	// memoryLimit keeps rings and logs small.
	memoryLimit = "ANODE_MEMORY_LIMIT=128MiB"
)

// plainKeys are those of the first release, which did not reserve keys that begin with byte 0.
var plainKeys = map[string]string{
	"\x00": "1", "\x00c\x00\x00": "2", "\x00l": "3", "\x00\xff\x00\x01\x00": "4", "\x00m": "\x00\xffAvx", "a": "5",
}

func (r release) file(name string) string {
	path, _ := filepath.Abs(filepath.Join("testdata", r.commit, name)) // the working directory exists
	return path
}

// scratch has the binary of this tree.
var scratch string

var build = sync.OnceValues(func() (string, error) { return launch.Build(context.Background(), "cmd/anode", scratch) })

func TestMain(m *testing.M) {
	launch.TempOnDisk()
	var err error
	if scratch, err = os.MkdirTemp("", "anode-stored-"); err != nil {
		panic(err)
	}
	defer func() { _ = os.RemoveAll(scratch) }()
	m.Run()
}

// unpack returns a cluster of this tree, with the files of an archive. It starts no node.
func (r release) unpack(t *testing.T, name string, nodes, shards int) *cluster {
	t.Helper()
	anode, err := build()
	if err != nil {
		t.Fatal(err)
	}
	c := newCluster(t, anode, nodes, shards)
	c.tar("--no-same-owner", "-xzf", r.file(name+".tar.gz"))
	return c
}

// timeOfDay matches the end of an expiry, as a Redis server and anode scan show it.
var timeOfDay = regexp.MustCompile(`(until \d{5})\d{8}|(expires [\d-]+)T[\d:]+Z`)

// linesToTheDay splits contents, and cuts their expiries to about a day. A leader can take a stall
// of its machine for a step of the clocks, and a time to live then ends that much later in the day.
func linesToTheDay(contents string) []string {
	return strings.Split(timeOfDay.ReplaceAllString(strings.TrimSpace(contents), "$1$2"), "\n")
}

// compare checks that a cluster has what the release has shown.
func (r release) compare(c *cluster) {
	c.t.Helper()
	text, err := os.ReadFile(r.file("contents.txt"))
	c.must(err)
	want, got := linesToTheDay(string(text)), linesToTheDay(strings.Join(c.contents(), "\n"))
	for _, line := range want {
		if !slices.Contains(got, line) {
			c.t.Errorf("missing: %s", line)
		}
	}
	for _, line := range got {
		if !slices.Contains(want, line) {
			c.t.Errorf("never written: %s", line)
		}
	}
}

// opening is one way to start nodes on stored directories.
type opening struct {
	archive string
	// running is the number of nodes that start, of three.
	running int
	// durability is empty for the default.
	durability string
}

func TestDataDirectories(t *testing.T) {
	t.Parallel()
	openAll(t, opening{"stopped", 3, ""}, opening{"killed", 2, ""}, opening{"killed-sync", 2, ""}, opening{"power-loss", 3, "async"})
}

// After a power loss, a shard waits for some time for a missing member.
func TestSlowDataDirectories(t *testing.T) {
	openAll(t, opening{"killed", 3, "async"}, opening{"power-loss", 2, ""}, opening{"power-loss", 2, "async"})
}

func openAll(t *testing.T, openings ...opening) {
	reserveRings(t)
	for _, r := range releases[1:] {
		t.Run(r.commit, func(t *testing.T) {
			t.Parallel()
			for _, o := range openings {
				t.Run(fmt.Sprint(o), func(t *testing.T) { r.open(t, o) })
			}
		})
	}
}

func (r release) open(t *testing.T, o opening) {
	c := r.unpack(t, o.archive, 3, 2)
	r.placeRings(c)
	c.env = []string{memoryLimit}
	if o.durability != "" {
		c.env = append(c.env, "ANODE_DURABILITY="+o.durability)
	}
	c.start(o.running)
	if got := c.run("get", lastKey); got != o.archive+"\n" {
		t.Errorf("the last write is %q", got)
	}
	c.run("put", lastKey, "new", "--ttl", "1h")
	// A dump commits at all shards. So a member that has needed a snapshot has saved it by now.
	c.run("dump", "dump")
	// The second start reads files to which both binaries have written.
	c.stop(syscall.SIGKILL)
	c.start(o.running)
	if got := c.run("get", lastKey); got != "new\n" {
		t.Errorf("the new write is %q", got)
	}
	r.compare(c)
	if r.level >= usersLevel {
		c.run("get", "checkpoint/text", "--key-file", readerKey)
		if out, err := c.command("get", "journal/text", "--key-file", readerKey).CombinedOutput(); err == nil {
			t.Errorf("a user reads without the permission: %s", out)
		}
	}
}

// reserveRings waits until no other run of this test uses the rings, whose paths are fixed.
func reserveRings(t *testing.T) {
	dir, err := os.Open(ringDir)
	if err == nil {
		t.Cleanup(func() { dir.Close() })
		err = syscall.Flock(int(dir.Fd()), syscall.LOCK_EX)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// placeRings puts the rings of the archive, and no others, into shared memory until the test ends.
func (r release) placeRings(c *cluster) {
	c.t.Helper()
	list, err := exec.CommandContext(c.t.Context(), "tar", "-tzf", r.file("killed.tar.gz"), "rings").Output()
	c.must(err)
	remove := func() {
		for _, name := range strings.Fields(string(list))[1:] {
			c.must(os.RemoveAll(filepath.Join(ringDir, filepath.Base(name))))
		}
	}
	remove()
	c.t.Cleanup(func() {
		c.stop(syscall.SIGKILL)
		remove()
	})
	rings, err := filepath.Glob(c.path("rings/*"))
	c.must(err)
	c.copy(rings, ringDir)
}

func TestDumpsAndBackups(t *testing.T) {
	t.Parallel()
	for _, r := range releases[1:] {
		for _, name := range []string{"dump", "backup"} {
			t.Run(r.commit+"/"+name, func(t *testing.T) {
				t.Parallel()
				c := r.unpack(t, name, 1, 4)
				c.start(1)
				c.run("restore", name)
				r.compare(c)
			})
		}
	}
}

func TestADumpWithoutReservedKeys(t *testing.T) {
	t.Parallel()
	c := releases[0].unpack(t, "dump", 1, 2)
	c.start(1)
	c.run("restore", "dump")
	db, stop := c.redis()
	defer stop()
	for key, want := range plainKeys {
		if got, err := db.Get(t.Context(), key).Result(); got != want {
			t.Errorf("%q is %q, want %q: %v", key, got, want, err)
		}
	}
	if keys := db.Keys(t.Context(), "*").Val(); len(keys) != len(plainKeys) {
		t.Errorf("the keys are %q", keys)
	}
}
