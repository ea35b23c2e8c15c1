package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
)

// A signal during the start of a node is not an error.
func TestServeIsStoppedWhileItStarts(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "anode.yaml")
	file := fmt.Sprintf("cluster: 1\nnode: a\nadmin: off\ndata-dir: %s/data\nshards: 1\nreplicas: 1\nnodes: [{name: a, host: localhost, port: %d}]\n",
		dir, 20_000+rand.IntN(10_000))
	if err := os.WriteFile(path, []byte(file), 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	stop()
	cmd := newRoot()
	cmd.SetArgs([]string{"serve", "--config", path})
	if err := cmd.ExecuteContext(ctx); err != nil {
		t.Errorf("%v", err)
	}
}
