package main_test

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/anodekv/anode/cmd/anode/internal/doctor"
)

// examined runs the command and returns its report. The exit code must match the report.
func examined(t *testing.T, args ...string) (r doctor.Report, states map[string]doctor.State) {
	t.Helper()
	stdout, stderr, exit := run(t, append([]string{"doctor", "-o", "json"}, args...)...)
	if err := json.Unmarshal([]byte(stdout), &r); err != nil {
		t.Fatalf("%v in %q, %q", err, stdout, stderr)
	}
	if r.OK != (exit == 0) || strings.Contains(stderr, "checks failed") != (exit == 1) {
		t.Errorf("exit code %d and %q for %+v", exit, stderr, r)
	}
	states = map[string]doctor.State{}
	for _, f := range r.Findings {
		states[f.Check] = f.State
		if f.State != doctor.OK && (f.Problem == "" || f.Fix == "") {
			t.Errorf("there is no fix: %+v", f)
		}
	}
	return r, states
}

func TestDoctor(t *testing.T) {
	r, states := examined(t, "--interface", "lo")
	if r.Interface != "lo" || states["interface"] != doctor.OK || states["ports"] != doctor.OK {
		t.Errorf("%+v", r)
	}
	stdout, _, _ := run(t, "doctor")
	if strings.Contains(stdout, "interface") || !strings.Contains(stdout, "ok    boot-time clock") {
		t.Errorf("without an interface: %s", stdout)
	}
}

// The check of the ports passes if they are free or used by the node itself, and fails if another
// program uses them.
func TestDoctorReadsTheConfiguration(t *testing.T) {
	path, addr := oneNode(t)
	r, states := examined(t, "--config", path)
	if r.Interface != "lo" || states["ports"] != doctor.OK || states["members"] != doctor.OK {
		t.Errorf("%+v", r)
	}
	at, err := net.ResolveUDPAddr("udp", addr)
	if err != nil {
		t.Fatal(err)
	}
	stranger, err := net.ListenUDP("udp", at)
	if err != nil {
		t.Fatal(err)
	}
	if _, states = examined(t, "--config", path); states["ports"] != doctor.Fail {
		t.Error("a port that is taken was not noticed")
	}
	_ = stranger.Close()
	serve(t, path)
	if _, states = examined(t, "--config", path); states["ports"] != doctor.OK {
		t.Error("the node that runs was not recognized by its admin endpoint")
	}
}

func TestDoctorMistakes(t *testing.T) {
	path, addr := oneNode(t)
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		t.Fatal(err)
	}
	file, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	elsewhere := filepath.Join(t.TempDir(), "elsewhere.yaml")
	if err := os.WriteFile(elsewhere, []byte(strings.ReplaceAll(string(file), host, "203.0.113.1")), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ args, want string }{
		{"--interface l0", "did you mean lo?"},
		{"--interface wireless0", "the interfaces are [lo"},
		{"--interface lo --config " + path, "none of the others can be"},
		{"--prove", "--prove needs --interface"},
		{"--config /nowhere/anode.yaml", "/nowhere/anode.yaml"},
		{"--config " + elsewhere, "set --node to the node of this host"},
		{"--interface lo -o yaml", "must be text or json"},
	} {
		stdout, stderr, exit := run(t, append([]string{"doctor"}, strings.Fields(c.args)...)...)
		if exit != 1 || stdout != "" || !strings.Contains(stderr, c.want) || !strings.HasPrefix(stderr, "anode: ") {
			t.Errorf("%s", fmt.Sprint("doctor ", c.args, ": exit code ", exit, stdout, stderr))
		}
	}
}
