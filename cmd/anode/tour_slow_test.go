package main_test

import (
	"os/exec"
	"strings"
	"testing"
)

// The last section of docs/tutorial.md needs no cluster, and its commands succeed.
func TestSlowTutorialUnderLoad(t *testing.T) {
	t.Parallel()
	steps := console(t, "../../docs/tutorial.md", "A test under load")
	if len(steps) == 0 {
		t.Fatal("the section has no commands")
	}
	for _, s := range steps {
		cmd := exec.CommandContext(t.Context(), "bash", "-c", strings.ReplaceAll(s.command, "bin/anode", binary))
		cmd.Dir = t.TempDir()
		if out, err := cmd.CombinedOutput(); err != nil || !alike(string(out), s.prints) {
			t.Errorf("$ %s\n%v\nprints\n%s\nand the page shows\n%s", s.command, err, out, s.prints)
		}
	}
}
