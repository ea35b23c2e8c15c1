package main

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"testing"

	"github.com/anodekv/anode/bench/sizing"
)

// A tiny measurement has all 13 figures of anode and 6 of Redis, and leaves no files.
func TestSlowSizing(t *testing.T) {
	if _, err := exec.LookPath("redis-server"); err != nil && os.Getenv("CI") == "" {
		t.Skip(err)
	}
	c, dir := command(t, "sizing", "--program", program(t), "--keys", "1000", "--rounds", "1", "-o", "json"), t.TempDir()
	var said bytes.Buffer
	c.Env, c.Stderr = append(c.Env, "TMPDIR="+dir), &said
	out, err := c.Output()
	var result sizing.Result
	if err != nil || json.Unmarshal(out, &result) != nil || len(result.Rows) != 14+6 {
		t.Fatalf("%v\n%s\n%s", err, out, &said)
	}
	if files, err := os.ReadDir(dir); err != nil || len(files) > 0 {
		t.Errorf("%v are left: %v", files, err)
	}
}
