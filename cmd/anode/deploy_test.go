package main_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// The example files are up to date with the command in their first line, and a node can start from
// each.
func TestDeployedExamplesAreFresh(t *testing.T) {
	t.Setenv("ANODE_KEY_FILE", newKeyFile(t))
	for _, name := range []string{"one-host.yaml", "three-hosts.yaml"} {
		path := filepath.Join("../../deploy", name)
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		head, rest, _ := strings.Cut(string(b), "\n#\n")
		_, command, _ := strings.Cut(head, "Created by: anode ")
		want, errs, exit := run(t, strings.Fields(command)...)
		if exit != 0 || rest != want {
			t.Errorf("%s is not what `anode %s` writes: %s", name, command, errs)
		}
		if _, errs, exit := run(t, "config", "check", path); exit != 0 {
			t.Errorf("%s: %s", name, errs)
		}
	}
	if _, errs, exit := run(t, "config", "check", "--node", "node2", "../../deploy/compose/anode.yaml"); exit != 0 {
		t.Error(errs)
	}
}

// installed returns the path of a program. Without it the test is skipped, except in CI, which
// installs all of them.
func installed(t *testing.T, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		if os.Getenv("CI") != "" {
			t.Fatal(err)
		}
		t.Skip(err)
	}
	return path
}

// systemd accepts the unit.
func TestUnit(t *testing.T) {
	analyze := installed(t, "systemd-analyze")
	b, err := os.ReadFile("../../deploy/anode.service")
	if err != nil {
		t.Fatal(err)
	}
	const path = "/usr/local/bin/anode"
	if strings.Count(string(b), "\nExecStart="+path+" serve --config ") != 1 {
		t.Errorf("the unit does not start %s", path)
	}
	unit := filepath.Join(t.TempDir(), "anode.service")
	if err := os.WriteFile(unit, []byte(strings.ReplaceAll(string(b), "="+path, "="+binary)), 0o600); err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command(analyze, "verify", unit).CombinedOutput()
	if err != nil || len(out) > 0 {
		t.Errorf("%v\n%s", err, out)
	}

	// A service can come after the node. systemd would break a cycle by dropping one of the two.
	dir := filepath.Dir(unit)
	for name, text := range map[string]string{
		"multi-user.target": "[Unit]\nWants=anode.service app.service\n",
		"app.service":       "[Unit]\nAfter=anode.service\n[Service]\nExecStart=" + binary + "\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if out, err := exec.Command(analyze, "verify", filepath.Join(dir, "multi-user.target")).CombinedOutput(); err != nil || strings.Contains(string(out), "cycle") {
		t.Errorf("with a service after the node: %v\n%s", err, out)
	}
}
