package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/status"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/topology"
)

// promises loads the settings of a node that joins, with further lines. It keeps them as a start
// does.
func promises(t *testing.T, dir, lines string) (Settings, string) {
	t.Helper()
	s, err := LoadNode(write(t, "anode.yaml", fmt.Sprintf("node: n4\njoin: 127.0.0.1:7000\ndata-dir: %q\n%s", dir, lines)), nil)
	if err != nil {
		return s, err.Error()
	}
	if err := s.Keep(); err != nil {
		t.Fatal(err)
	}
	c := &s.Server
	return s, fmt.Sprint(c.Encryption, " ", !c.Keys.Open(), " ", c.Durability, " ", c.LossWindow, " ", c.Timing.DriftPPM)
}

func TestASettingThatIsLeftOutWeakensNothing(t *testing.T) {
	dir, keys := t.TempDir(), write(t, "keys", goodKeys)
	for _, step := range []struct{ lines, want string }{
		{"durability: memory\nloss-window: 1s\nclock-drift: 10ppm", "off false memory 1s 10"},
		{"", "off false sync 100ms 2000"},
		{"encryption: required\nkey-file: " + keys + "\ndurability: sync\nloss-window: 50ms\nclock-drift: 1%", "required true sync 50ms 10000"},
		{"", "required true sync 50ms 10000"},
		{"loss-window:", "required true sync 50ms 10000"},
		{`key-file: ""`, "has kept them: encryption: required"},
		{"encryption: on\ndurability: async", "on true async 50ms 10000"},
		{"", "on true sync 50ms 10000"},
		{"encryption: off\nkey-file: ''\nloss-window: 100ms\nclock-drift: 2000ppm", "off false sync 100ms 2000"},
		{"durability: async", "off false async 100ms 2000"},
	} {
		if _, got := promises(t, dir, step.lines); !strings.Contains(got, step.want) {
			t.Fatalf("with %q: %s, want %s", step.lines, got, step.want)
		}
	}
	if left, _ := os.ReadDir(dir); len(left) > 0 {
		t.Errorf("the defaults leave %v", left)
	}
}

func TestAKeptSettingThatCannotBeUsedIsRefused(t *testing.T) {
	dir, keys := t.TempDir(), write(t, "keys", goodKeys)
	promises(t, dir, "encryption: on\nkey-file: "+keys)
	if err := os.Truncate(filepath.Join(dir, "encryption"), 0); err != nil {
		t.Fatal(err)
	}
	if _, got := promises(t, dir, ""); !strings.Contains(got, "cannot be read: set encryption") {
		t.Errorf("with a damaged file: %s", got)
	}
	if err := os.Remove(keys); err != nil {
		t.Fatal(err)
	}
	if _, got := promises(t, dir, "encryption: off"); !strings.Contains(got, "has kept them: key-file: "+keys) {
		t.Errorf("without the key file: %s", got)
	}
}

func TestAJoiningNodeLearnsTheStrongestSettings(t *testing.T) {
	keys := "key-file: " + write(t, "keys", goodKeys) + "\n"
	nodes := []*status.Node{
		{Encryption: "off", Durability: "async", LossWindow: wire.Duration(40 * time.Millisecond)},
		{Encryption: "required", Durability: "sync"},
		{Durability: "memory"},
	}
	for lines, want := range map[string]string{
		"": "required true sync 40ms",
		"encryption: on\ndurability: async\nloss-window: 1s": "on true async 1s",
	} {
		dir := t.TempDir()
		s, _ := promises(t, dir, keys+lines)
		learned, err := s.Learn(nodes)
		c := &s.Server
		if got := fmt.Sprint(c.Encryption, " true ", c.Durability, " ", c.LossWindow); err != nil || got != want || (learned != nil) != (lines == "") {
			t.Errorf("with %q: %s, learned %q, %v", lines, got, learned, err)
		}
		if _, got := promises(t, dir, keys+lines); !strings.HasPrefix(got, want) {
			t.Errorf("with %q, after a restart: %s", lines, got)
		}
	}
}

// A client that reads the file of a node also asks the nodes that have joined since. The path of
// the data directory is only a hint to it.
func TestAClientAsksTheNodesOfTheDataDirectory(t *testing.T) {
	dir := t.TempDir()
	stored := metadata.New(&topology.Topology{Cluster: 1, Map: topology.NewMap(1), Groups: []topology.Shard{{Members: []string{"n1"}}},
		Nodes: []topology.Node{{Name: "n1", Host: "10.0.0.1", Port: 7000}, {Name: "n5", Host: "10.0.0.5", Port: 7000}}})
	stored.Bootstrap = 1
	if err := os.WriteFile(filepath.Join(dir, metadata.FileName), (&metadata.File{Name: "n5", Metadata: stored}).Encode(), 0o600); err != nil {
		t.Fatal(err)
	}
	for lines, want := range map[string]string{
		"data-dir: " + dir:                  "[10.0.0.1:7000 10.0.0.5:7000]",
		"cluster: 2\ndata-dir: " + dir:      "[10.0.0.1:7000]",
		"cluster: prod\ndata-dir: $NOT_SET": "[10.0.0.1:7000]",
	} {
		if c, err := LoadClient(write(t, "anode.yaml", "join: 10.0.0.1:7000\n"+lines), nil); err != nil || fmt.Sprint(c.Servers) != want {
			t.Errorf("%q: %v, %v", lines, c.Servers, err)
		}
	}
}
