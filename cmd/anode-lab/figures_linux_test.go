package main

import (
	"bytes"
	"encoding/json"
	"testing"

	"github.com/anodekv/anode/bench/torture"
)

// More clients crash than the shards allow one host in a row, and all nodes are killed at once.
func TestFiguresOfCrashes(t *testing.T) {
	c := command(t, "figures", "--name", name(t), "--program", program(t), "--parts", "orphans,restarts",
		"--orphans", "6", "--keys", "1000", "--restarts", "1")
	var log bytes.Buffer
	c.Stderr = &log
	out, err := c.Output()
	if err != nil {
		t.Fatalf("%v: %s%s", err, out, log.Bytes())
	}
	out = bytes.TrimSpace(out)
	var got torture.Figures
	if err := json.Unmarshal(out[bytes.LastIndexByte(out, '\n')+1:], &got); err != nil || got.RestartKeys != 1000 {
		t.Errorf("%v: %s", err, out)
	}
}
