package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/metadata"
)

func TestANodeWithoutAFile(t *testing.T) {
	s, err := LoadServe("", map[string]string{"data-dir": t.TempDir()})
	if top := &s.Server.Topology; err != nil || len(top.ReplicasOn("n1")) != plainShards {
		t.Errorf("alone: %+v, %v", top, err)
	}
	s, err = LoadServe("", map[string]string{"data-dir": t.TempDir(), "node": "n4", "join": "a:7000,b:7000"})
	if c := &s.Server; err != nil || len(c.Join) != 2 || len(c.Topology.Groups) > 0 {
		t.Errorf("joining: %v, %+v, %v", c.Join, c.Topology, err)
	}
}

// A removed node is deleted from the file, which then has fewer nodes than replicas.
func TestAFileThatCouldFoundNoClusterRestartsANode(t *testing.T) {
	dir := t.TempDir()
	load := func(nodes string) (Settings, error) {
		path := filepath.Join(dir, "anode.yaml")
		if err := os.WriteFile(path, []byte("cluster: 1\nnode: a\nnodes: [{name: a, host: a, port: 7000}, "+nodes+"]\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		return LoadNode(path, map[string]string{"data-dir": dir})
	}
	const b, c = "{name: b, host: b, port: 7000}", "{name: c, host: c, port: 7000}"
	first, err := load(b + ", " + c)
	if _, refused := load(b); err != nil || refused == nil {
		t.Fatalf("without data: %v, %v", err, refused)
	}
	file := metadata.File{Name: "a", Metadata: metadata.New(&first.Server.Topology)}
	file.Metadata.AddShard(metadata.Shard{Served: true})
	if err := os.WriteFile(filepath.Join(dir, metadata.FileName), file.Encode(), 0o600); err != nil {
		t.Fatal(err)
	}
	if s, err := load(b); err != nil || !strings.Contains(strings.Join(s.Warnings, ""), "replicas is 3") {
		t.Errorf("with data: %v, %v", s.Warnings, err)
	}
}

func TestPortsOfAddedShardsCount(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "anode.yaml")
	const text = "cluster: 1\nnode: a\nshards: 60\nreplicas: 1\nadmin: 0.0.0.0:7070\nnodes: [{name: a, host: 10.0.0.1, port: 7000}]\n"
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	first, err := LoadNode(path, map[string]string{"data-dir": dir})
	if err != nil {
		t.Fatal(err)
	}
	file := metadata.File{Name: "a", Metadata: metadata.New(&first.Server.Topology)}
	file.Metadata.AddShard(metadata.Shard{Served: true})
	for id := wire.ShardID(60); id < 70; id++ {
		file.Metadata.Shards = append(file.Metadata.Shards, metadata.Shard{ID: id, Members: []string{"a"}})
		file.Metadata.Added = append(file.Metadata.Added, metadata.Addition{})
	}
	if err := os.WriteFile(filepath.Join(dir, metadata.FileName), file.Encode(), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{path, ""} {
		_, err := LoadServe(path, map[string]string{"data-dir": dir, "admin": "0.0.0.0:7070"})
		if err == nil || !strings.Contains(err.Error(), `shard 69 of node "a" listens at that port`) {
			t.Errorf("with the file %q: %v", path, err)
		}
	}
}
