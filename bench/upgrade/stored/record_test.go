//go:build linux && record

package stored

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/anodekv/anode/bench/launch"
)

var (
	commit = flag.String("release", "", "the commit of the release")
	binary = flag.String("anode", "", "the path of its binary")
)

// recorder writes the files of one release.
type recorder struct {
	*cluster
	release release
}

// TestRecord is run by `make stored`, which gives it shared memory of its own.
func TestRecord(t *testing.T) {
	at := slices.IndexFunc(releases, func(r release) bool { return r.commit == *commit })
	if at < 0 {
		t.Fatalf("add %q to the releases in stored_test.go", *commit)
	}
	r := recorder{newCluster(t, *binary, 3, 2), releases[at]}
	r.must(os.RemoveAll(r.release.file("")))
	r.must(os.MkdirAll(r.release.file(""), 0o755))
	if r.release.level == 0 {
		r.recordPlainKeys()
		return
	}
	// With so long a window, the last write before a kill is only in the rings.
	r.env = []string{"ANODE_DURABILITY=async", "ANODE_LOSS_WINDOW=10s", memoryLimit}
	if r.release.level >= usersLevel {
		r.env = append(r.env, "ANODE_ENCRYPTION=on")
	}
	r.start(3)
	r.awaitReplicas("the level has risen", func(s replica) bool { return s.Level == r.release.level })
	r.fill()
	r.must(os.WriteFile(r.release.file("contents.txt"), []byte(strings.Join(r.contents(), "\n")+"\n"), 0o644))
	r.run("dump", "dump")
	r.pack("dump", "dump")
	r.run(append([]string{"backup", "backup"}, nodeFlags(0)...)...)
	r.pack("backup", "backup")
	r.recordDirectories()
}

// recordPlainKeys records a release without disks, in which no key was reserved.
func (r recorder) recordPlainKeys() {
	for i := range r.nodes {
		r.startNode(i)
	}
	for key, value := range plainKeys {
		r.run("txn", fmt.Sprintf("put %q %q", key, value))
	}
	r.run("dump", "dump")
	r.pack("dump", "dump")
}

func (r recorder) recordDirectories() {
	directories := []string{"n0", "n1", "n2"}
	if r.release.level >= usersLevel {
		directories = append(directories, readerKey)
	}
	// The read makes sure that the followers know of the write.
	writeLast := func(name string) {
		r.run("put", lastKey, name)
		r.run("get", lastKey)
	}

	writeLast("killed")
	r.stop(syscall.SIGKILL)
	r.must(os.Mkdir(r.path("rings"), 0o700))
	rings, err := filepath.Glob(filepath.Join(ringDir, "*"))
	r.must(err)
	r.copy(rings, r.path("rings"))
	r.pack("killed", append(directories, "rings")...)

	r.start(3)
	writeLast("power-loss")
	r.awaitReplicas("all is on disk", func(s replica) bool { return s.Journal.Unsynced == 0 })
	r.stop(syscall.SIGKILL)
	r.pack("power-loss", directories...)

	r.start(3)
	writeLast("stopped")
	r.stop(syscall.SIGTERM)
	r.pack("stopped", directories...)

	r.env[0] = "ANODE_DURABILITY=sync"
	r.await("the kill comes before the journals write their segments", func() error {
		for _, name := range directories {
			r.must(os.RemoveAll(r.path(name)))
		}
		r.tar("-xzf", r.release.file("stopped.tar.gz"))
		r.start(3)
		writeLast("killed-sync")
		r.stop(syscall.SIGKILL)
		if r.release.level < nodeLogLevel {
			return nil
		}
		return r.onlyInNodeLogs("killed-sync")
	})
	r.pack("killed-sync", directories...)
}

// pack makes an archive. Segments and rings are mostly zeros, which it leaves out as holes.
func (r recorder) pack(name string, files ...string) {
	dir := r.t.TempDir()
	copying := exec.CommandContext(r.t.Context(), "cp", slices.Concat([]string{"-r", "--sparse=always"}, files, []string{dir})...)
	copying.Dir = r.dir
	r.must(launch.Run("cp", copying))
	r.tar(append([]string{"-C", dir, "--sparse", "--owner=0", "--group=0", "--numeric-owner", "-czf", r.release.file(name + ".tar.gz")}, files...)...)
}

// fill writes data of every kind, once before a checkpoint and once after it.
func (r recorder) fill() {
	r.writeEveryKind("checkpoint")
	if r.release.level >= usersLevel {
		r.run("user", "add", "reader", "--read", "checkpoint/", "--out", readerKey)
	}
	r.forceCheckpoints()
	r.writeEveryKind("journal")
	r.run("txn", "delete checkpoint/gone", "append checkpoint/text more", "add checkpoint/number 5")
	if r.release.level >= slotsLevel {
		r.run("rebalance", "--shards", "3", "--yes")
		r.writeEveryKind("moved")
	}
}

func (r recorder) writeEveryKind(prefix string) {
	// 3,000,000,000 seconds are 95 years.
	commands := []string{
		"SET K/string v", "SET \x00K/escaped \x00\xffAh", "SETBIT K/bits 77 1", "SET K/brief v EX 3000000000",
		"HSET K/hash a 1 b 2 c 3", "HDEL K/hash a", "SADD K/set a b c", "EXPIRE K/set 3000000000", "RPUSH K/list a b c", "LPUSH K/list z",
		"ZADD K/zset -1.5 a 2 b inf c", "HSET K/old a 1", "RENAME K/old K/renamed", "SET K/large " + strings.Repeat("0123456789", 20000),
	}
	if r.release.level >= longMembersLevel {
		long := strings.Repeat("m", 5000)
		commands = append(commands, "ZADD K/long 1 "+long+"a 1 "+long+"b", "HSET K/fields "+long+" v")
	}
	if r.release.level >= usersLevel {
		commands = append(commands, "XADD K/stream 1-1 f v", "XADD K/stream 2-1 g w", "SELECT 1", "SET K/elsewhere v")
	}
	db, stop := r.redis()
	defer stop()
	for _, line := range commands {
		var args []any
		for word := range strings.SplitSeq(strings.ReplaceAll(line, "K/", prefix+"/"), " ") {
			args = append(args, word)
		}
		r.must(db.Do(r.t.Context(), args...).Err())
	}
	const statements = `put K/text a; put K/empty ""; put "K/\xff" "\x00\xfe"; add K/number 7; put K/gone 1; put K/ttl 1 ttl 800000h`
	r.run("txn", strings.ReplaceAll(statements, "K/", prefix+"/"))
}

// forceCheckpoints gives each node a new disk, when the logs no longer reach back to their start.
// The node gets a snapshot and writes a checkpoint. Otherwise one would be due only after 256 MiB.
func (r recorder) forceCheckpoints() {
	db, stop := r.redis()
	filler, keys := strings.Repeat("\x00", 500_000), strings.Split("abcdefgh", "")
	r.await("the logs are trimmed", func() error {
		for _, key := range keys {
			r.must(db.Set(r.t.Context(), key, filler, 0).Err())
		}
		return r.allReplicas(func(s replica) bool { return s.Log.Base > 0 })
	})
	r.must(db.Del(r.t.Context(), keys...).Err())
	stop()
	for i, n := range r.nodes {
		r.must(n.End(syscall.SIGTERM))
		r.must(os.RemoveAll(r.path(fmt.Sprint("n", i))))
		r.startNode(i)
		r.awaitReady()
	}
	r.awaitReplicas("each replica has a checkpoint", func(s replica) bool { return !s.Journal.Checkpoint.IsZero() })
}
