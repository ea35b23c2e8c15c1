//go:build linux

package launch

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// If a server fails to start, the error contains the end of its stderr.
func TestProcessLastWords(t *testing.T) {
	var g Group
	defer g.Remove()
	if err := g.Spawn("failing", "/bin/sh", "-c", "echo ready 1; echo no luck >&2; exit 1"); err != nil {
		t.Fatal(err)
	}
	p := g.Processes[0]
	if rest, err := p.Hear(t.Context(), "ready"); err != nil || rest != "1" {
		t.Fatal(rest, err)
	}
	if _, err := p.Hear(t.Context(), "leader"); err == nil || !strings.Contains(err.Error(), "no luck") {
		t.Fatalf("it ended with %v", err)
	}
}

// A server gets its configuration file, and nothing remains of a group. The name of the program
// does not disturb Stat.
func TestGroup(t *testing.T) {
	program := filepath.Join(t.TempDir(), "a) b (c")
	if err := os.Symlink("/bin/sh", program); err != nil {
		t.Fatal(err)
	}
	var g Group
	defer g.Remove()
	if err := g.MakeDir(t.TempDir(), "group-"); err != nil {
		t.Fatal(err)
	}
	if err := g.SpawnWith("echo ready; read line", "shell", program); err != nil {
		t.Fatal(err)
	}
	p := g.Processes[0]
	if _, err := p.Hear(t.Context(), "ready"); err != nil {
		t.Fatal(err)
	}
	if stat, err := Stat(p.PID()); err != nil || stat[1] != strconv.Itoa(os.Getpid()) {
		t.Errorf("the second field is not the parent: %v, %v", stat, err)
	}
	g.Remove()
	if _, err := Stat(p.PID()); err == nil {
		t.Error("the process is left")
	}
	if _, err := os.Stat(g.Dir); err == nil {
		t.Error("the directory is left")
	}
}

func TestServersIgnoreTheVariablesOfAnotherCluster(t *testing.T) {
	t.Setenv("ANODE_KEY_FILE", "keys")
	t.Setenv("ANODE_DATA_DIR", "data")
	t.Setenv("ANODE_COMMIT", "log")
	var g Group
	defer g.Remove()
	if err := g.Spawn("shell", "/bin/sh", "-c", "echo has $ANODE_KEY_FILE $ANODE_DATA_DIR $ANODE_COMMIT"); err != nil {
		t.Fatal(err)
	}
	if got, err := g.Processes[0].Hear(t.Context(), "has"); err != nil || got != "log" {
		t.Errorf("the server has %q, want only its tuning: %v", got, err)
	}
}
