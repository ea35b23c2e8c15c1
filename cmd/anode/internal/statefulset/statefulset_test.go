package statefulset

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/anodekv/anode/cmd/anode/internal/overview"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/slots"
)

func TestOnlyPodsOfTheSetAreChanged(t *testing.T) {
	c := &overview.Cluster{}
	for _, name := range []string{"db-0", "db-2", "db-3", "db-10", "db-04", "db-old-7", "7", "n5"} {
		c.Nodes = append(c.Nodes, overview.Node{Node: name, Drained: name != "db-0"})
	}
	s := Set{"db", 3}
	if got := fmt.Sprint(s.Surplus(c), s.Drained(c)); got != "[db-3 db-10] [db-2]" {
		t.Error(got)
	}
}

func TestSurplusMayRun(t *testing.T) {
	for _, c := range []struct {
		server, name string
		answer       error // for the name; no other one exists
		want         bool
	}{
		{"db-0.db:7000", "db-2.db", nil, false},
		{"db-0.db:7000", "db-3.db", nil, true},
		{"db-0.db:7000", "db-4.db", nil, true},
		{"db-0.db:7000", "db-3.db", &net.DNSError{IsTimeout: true}, true},
		{"127.0.0.1:7000", "", nil, true},
	} {
		got := Set{"db", 3}.SurplusMayRun(t.Context(), []string{c.server}, func(_ context.Context, name string) ([]string, error) {
			if name == c.name {
				return nil, c.answer
			}
			return nil, &net.DNSError{IsNotFound: true}
		})
		if got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestPending(t *testing.T) {
	ready := overview.Node{Node: "db-0", Ready: true}
	for want, nodes := range map[string][]overview.Node{
		"db-0 has not joined": nil,
		"db-0 is not ready":   {{Node: "db-0"}},
		"db-1 still runs":     {ready, {Node: "db-1"}},
		"<nil>":               {ready, {Node: "db-1", Error: "no answer"}},
	} {
		if got := fmt.Sprint(Set{"db", 1}.Pending(&overview.Cluster{Nodes: nodes})); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestADrainedNodeRetiresWhenItHasLeftAllShards(t *testing.T) {
	d := metadata.Metadata{Shards: []metadata.Shard{{Members: []string{"db-3"}}}, Plan: metadata.Plan{Drained: []string{"db-3", "db-4"}}}
	d.Shards = append(d.Shards, metadata.Shard{ID: 1, Members: []string{"db-4"}})
	d.AddSlots(slots.Entry{Shard: 1, Version: 1, Removed: true}) // it keeps its last members
	for name, want := range map[string]bool{"db-3": false, "db-4": true, "db-5": false} {
		dir, file := t.TempDir(), metadata.File{Disk: 1, Name: name, Metadata: d}
		if err := os.WriteFile(filepath.Join(dir, metadata.FileName), file.Encode(), 0o600); err != nil {
			t.Fatal(err)
		}
		if retired(dir) != want {
			t.Errorf("%s: want %v", name, want)
		}
	}
}

func TestOnlyTheVolumeOfARemovedNodeIsEmptied(t *testing.T) {
	nodes := []metadata.Node{{Name: "db-3", Host: "a", Port: 7000}, metadata.Node{Name: "db-4", Host: "b", Port: 7000}.Removal()}
	for _, n := range nodes {
		dir, file := t.TempDir(), metadata.File{Disk: 1, Name: n.Name, Metadata: metadata.Metadata{Nodes: nodes}}
		for name, content := range map[string][]byte{metadata.FileName: file.Encode(), "promise-0": nil, "lost+found": nil} {
			if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		aside, err := Reuse(dir)
		if err != nil || (aside != "") != n.Removed {
			t.Fatalf("%s: %q, %v", n.Name, aside, err)
		}
		if !n.Removed {
			aside = dir
		}
		for _, path := range []string{aside + "/" + metadata.FileName, aside + "/promise-0", dir + "/lost+found"} {
			if _, err := os.Stat(path); err != nil {
				t.Errorf("%s: %v", n.Name, err)
			}
		}
		if again, err := Reuse(dir); again != "" || err != nil {
			t.Errorf("%s, at the next start: %q, %v", n.Name, again, err)
		}
	}
}
