package server_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/opendir"
	"github.com/anodekv/anode/shard/server"
)

// The only replica is killed, and an old record of its node log is damaged.
func TestAShardInUseOutlivesDamageInTheNodeLog(t *testing.T) {
	t.Parallel()
	const keys, first = 40, "the value of the first key"
	c := newCluster(t, layOut(1, 1, 1), bothKeys)
	c.durability = server.Sync
	c.startAll()
	db, dir := c.open(), filepath.Join(c.dir, "n0")
	c.must(db.Put(within(t, patience), "first", []byte(first)))
	for i := range keys {
		c.must(db.Put(within(t, patience), fmt.Sprint(i), nil))
	}
	hasFirst := func(path string) bool {
		content, _ := os.ReadFile(path) // it may just have been renamed
		return bytes.Contains(content, []byte(first))
	}
	c.eventually("a segment has the first key", func() bool { return slices.ContainsFunc(opendir.Glob(dir, "journal-0/log-*"), hasFirst) })
	c.kill("n0")
	logs := slices.DeleteFunc(opendir.Glob(dir, "nodelog/log-*"), func(path string) bool { return !hasFirst(path) })
	if len(logs) == 0 {
		t.Fatal("the node log lacks the first key")
	}
	content, err := os.ReadFile(logs[0])
	c.must(err)
	content[bytes.Index(content, []byte(first))] ^= 1
	c.must(os.WriteFile(logs[0], content, 0o600))
	c.start("n0")
	if value, err := db.Get(within(t, patience), "first"); err != nil || string(value) != first {
		t.Errorf("the first key has %q, %v", value, err)
	}
	if _, err := db.Get(within(t, patience), fmt.Sprint(keys-1)); err != nil {
		t.Error(err)
	}
}
