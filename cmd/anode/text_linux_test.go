package main_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn/topology"
)

// forgery tries to clear the screen in two ways, and to begin a line of its own.
const forgery = "\x1b[2J\u009b2J\nforged\tok"

func isForged(out string) bool {
	return strings.ContainsAny(out, "\x1b\u009b") || strings.Contains(out, "\nforged")
}

// paste runs the command that follows some text in a hint, up to a backtick or the end of the line.
func paste(t *testing.T, dir string, env []string, hint, after string) string {
	t.Helper()
	_, line, found := strings.Cut(hint, after)
	if !found {
		t.Fatalf("no hint in %q", hint)
	}
	cmd := exec.CommandContext(t.Context(), "bash", "-c", line[:strings.IndexAny(line, "`\n")])
	cmd.Dir, cmd.Env = dir, append(env, "PATH="+filepath.Dir(binary)+":"+os.Getenv("PATH"))
	out, err := cmd.CombinedOutput()
	if _, ran := os.Stat(filepath.Join(dir, "ran")); err != nil || ran == nil {
		t.Errorf("%s: %v: %s", line, err, out)
	}
	return string(out)
}

func TestPastedHintsMeanTheSameWords(t *testing.T) {
	t.Parallel()
	s, dir := newSession(t), t.TempDir()
	for _, key := range []string{"a $(touch ran)", "it's *", forgery} {
		paste(t, dir, s.env, s.do("", "put", key, "-5", "--ttl", "1h").errs, "with a dash: ")
		if got := s.do("", "scan", key, "-o", "json"); !strings.Contains(got.out, `"value":"-5","expires"`) || isForged(got.out) {
			t.Errorf("%q: %+v", key, got)
		}
	}
	const folder = "-$(touch ran)\x1b/"
	s.want(0, "", "", "put", "--", folder+"k", "v")
	if out := paste(t, dir, s.env, s.do("", "delete", "--", folder).errs, "with a prefix: "); !strings.HasPrefix(out, "deleted: 1 keys") {
		t.Errorf("got %q", out)
	}
}

func TestAValueReachesATerminalRawOnlyOnRequest(t *testing.T) {
	t.Parallel()
	s := newSession(t)
	s.want(0, "", "", "put", "k", "a\x1b[2Jb")
	s.want(0, "a\x1b[2Jb\n", "", "get", "k")
	s.onTerminal("get", "k").shows(`"a\x1b[2Jb"`)
	s.onTerminal("get", "--raw", "k").shows("a\x1b[2Jb")
}

// The cluster has names that an earlier version has accepted.
func TestStoredNamesAreHarmless(t *testing.T) {
	t.Parallel()
	host, dir := loopback(), t.TempDir()
	names := []string{"rack1/n1", forgery, "-a, $(touch ran)", "n4"}
	top := topology.Topology{Cluster: 1, Map: topology.NewMap(1), Groups: []topology.Shard{{Members: names[:3]}}}
	for i, name := range names {
		top.Nodes = append(top.Nodes, topology.Node{Name: name, Host: host, Port: uint16(7000 + 100*i)})
	}
	var nodes []*server.Node
	for i, name := range names {
		n, err := server.Start(t.Context(), server.Config{Topology: top, Name: name, Zone: forgery, DataDir: filepath.Join(dir, fmt.Sprint(i)),
			Durability: server.Sync, Admin: admin.Config{Addr: fmt.Sprintf("%s:%d", host, 7070+i)}})
		succeeds(t, err)
		t.Cleanup(n.Stop)
		nodes = append(nodes, n)
	}
	s := &session{t, append(os.Environ(), "ANODE_SERVERS="+host+":7000")}
	s.want(0, "", "", "put", "k", "v")
	await(t, "all nodes are ready", func() bool { return s.do("", "status").exit == 0 })
	shown := func(args ...string) string {
		got := s.do("", args...)
		if all := got.out + got.errs; isForged(all) || !strings.Contains(all, "forged") {
			t.Errorf("%q prints %q", args, all)
		}
		return got.out + got.errs
	}
	for _, line := range []string{"status", "status -o json", "node list", "node list -o json", "node drain rack1/n1 --dry-run", "node drain nobody",
		"status --admin " + host + ":7071", "offload off --admin " + host + ":7071"} {
		shown(strings.Fields(line)...)
	}

	archive := t.TempDir()
	for _, args := range [][]string{{"backup", "--data-dir", filepath.Join(dir, "0"), archive}, {"restore", "--check", archive}} {
		if got := s.do("", args...); got.exit != 0 {
			t.Errorf("%q: %+v", args, got)
		}
	}

	// A new name is refused, also from a node that joins.
	for _, more := range [][]string{{"--node", "rack1/n5"}, {"--zone", "a b"}, {"--node", "rack1/n5", "--join", host + ":7000"}} {
		args := []string{"serve", "--data-dir", t.TempDir(), "--address", host + ":7500", "--admin", "off", "--offload", "off"}
		if got := s.do("", append(args, more...)...); got.exit != 1 || !strings.Contains(got.errs, "invalid name of a") {
			t.Errorf("%q: %+v", more, got)
		}
	}

	if got := s.do("", "node", "drain", "--yes", "--", names[2]); got.exit != 0 || isForged(got.out+got.errs) {
		t.Fatalf("drain: %+v", got)
	}
	nodes[2].Stop()
	await(t, "the status has a hint", func() bool { return strings.Contains(shown("status"), "for good, run `") })
	status := strings.Replace(shown("status"), "anode node remove", "anode node remove --yes", 1)
	if out := paste(t, dir, s.env, status, "for good, run `"); !strings.Contains(out, names[2]+" is removed") {
		t.Errorf("got %q", out)
	}
}
