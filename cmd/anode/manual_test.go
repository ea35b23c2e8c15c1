package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestManualPages(t *testing.T) {
	dir := t.TempDir()
	n, err := writeManual(dir)
	if files, _ := os.ReadDir(dir); err != nil || len(files) != n {
		t.Fatalf("%d files for %d pages: %v", len(files), n, err)
	}
	for name, want := range map[string]string{
		"anode-node":         "anode-node-drain(1)",
		"anode-config-check": "\nExit codes:\n  0  ",
		"anode-serve":        "[$ANODE_DATA_DIR]",
	} {
		page, err := os.ReadFile(filepath.Join(dir, name+".1"))
		if !strings.Contains(string(page), want) {
			t.Errorf("%s lacks %q: %v\n%s", name, want, err, page)
		}
	}
}
