package main_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/anodetest"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/cmd/anode/internal/dump"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/txn/topology"
)

// json runs a command and reads the one line of JSON that it writes.
func (s *session) json(v any, args ...string) {
	s.t.Helper()
	got := s.do("", append(args, "-o", "json")...)
	if got.exit != 0 || json.Unmarshal([]byte(got.out), v) != nil {
		s.t.Fatalf("%q: exit code %d, %q, %q", args, got.exit, got.out, got.errs)
	}
}

// filled returns a cluster with some keys, and its dump.
func filled(t *testing.T) (s *session, file string) {
	s = newSession(t)
	var script strings.Builder
	for i := range 1000 {
		fmt.Fprintf(&script, "put key/%04d %q\n", i, strings.Repeat(fmt.Sprint(i%10), i))
	}
	script.WriteString("put \"\\x01\\xff\" \"\"\n")
	if got := s.do(script.String(), "txn"); got.exit != 0 {
		t.Fatal(got)
	}
	file = filepath.Join(t.TempDir(), "a.dump")
	var summary struct {
		Keys       int `json:"keys"`
		ValueBytes int `json:"value_bytes"`
	}
	s.json(&summary, "dump", file)
	if summary.Keys != 1001 || summary.ValueBytes != 999*1000/2 {
		t.Fatalf("%+v", summary)
	}
	return s, file
}

type counts struct{ Keys, Written, Same, Left int }

// leaveClosed leaves what a restore leaves that is killed before its first write.
func leaveClosed(t *testing.T, cluster *anodetest.Cluster) {
	db, err := client.Open(t.Context(), cluster.Config())
	succeeds(t, err)
	defer db.Close()
	last, _, err := extra.Of(db).LastRestore(t.Context())
	succeeds(t, err, extra.Of(db).SetGate(t.Context(), last+1, true))
}

func TestDumpAndRestore(t *testing.T) {
	t.Parallel()
	s, file := filled(t)
	s.want(1, "", "exists: choose another name", "dump", file)
	if got := s.do("", "restore", file); got.exit != 1 || !strings.Contains(got.errs, "the cluster is not empty") || strings.Contains(got.errs, "--") {
		t.Errorf("the refusal must name no flag that writes into this cluster: %+v", got)
	}
	all := s.do("", "scan", "-o", "json").out

	// A dump on standard output is the same. The summary is on standard error.
	piped := s.do("", "dump")
	if piped.exit != 0 || !strings.Contains(piped.errs, "1001 keys") {
		t.Fatalf("exit code %d, %s", piped.exit, piped.errs)
	}
	second := filepath.Join(t.TempDir(), "b.dump")
	if err := os.WriteFile(second, []byte(piped.out), 0o600); err != nil {
		t.Fatal(err)
	}
	var whole struct{ Result string }
	if s.json(&whole, "restore", "--check", second); whole.Result != "ok" {
		t.Errorf("%+v", whole)
	}

	cluster := anodetest.Start(t)
	other := sessionWith(t, cluster.Config())
	var n counts
	if other.json(&n, "restore", second); n != (counts{1001, 1001, 0, 0}) {
		t.Errorf("%+v", n)
	}
	if got := other.do("", "scan", "-o", "json").out; got != all || strings.Count(got, "\n") != 1001 {
		t.Errorf("restored %d keys, %d were dumped", strings.Count(got, "\n"), strings.Count(all, "\n"))
	}
	var dumped, restored struct {
		Version int64 `json:",string"`
	}
	s.json(&dumped, "get", "key/0007")
	if other.json(&restored, "get", "key/0007"); dumped.Version == 0 || restored.Version <= dumped.Version {
		t.Errorf("a key with version %d is restored with version %d", dumped.Version, restored.Version)
	}
	// An interrupted restore continues, and overwrites nothing.
	other.do("", "delete", "key/0007", "key/0008")
	other.want(1, "", "there is no interrupted restore", "restore", "--resume", file)
	leaveClosed(t, cluster)
	if other.json(&n, "restore", "--resume", file); n != (counts{1001, 2, 999, 0}) {
		t.Errorf("%+v", n)
	}
	for _, pipe := range []string{"-", "/dev/stdin"} {
		other.do("", "delete", "key/0007")
		leaveClosed(t, cluster)
		if r := other.do(piped.out, "restore", "--resume", pipe); r.exit != 0 || !strings.Contains(r.out, " 1 of 1001 keys written") {
			t.Errorf("from %s: %+v", pipe, r)
		}
	}
	other.do("", "put", "key/0007", "mine")
	leaveClosed(t, cluster)
	other.want(1, "", `key "key/0007" has another value than in the dump`, "restore", "--resume", file)
	other.do("", "restore", "--abandon")
	if got := other.do("", "get", "--raw", "key/0007"); !strings.HasPrefix(got.out, "mine") {
		t.Errorf("%+v", got)
	}
}

// A damaged file is refused before anything is written.
func TestRestoreRefuses(t *testing.T) {
	t.Parallel()
	_, file := filled(t)
	good, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	empty := newSession(t)
	dir := t.TempDir()
	bad := func(name string, content []byte) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	changed := append([]byte{}, good...)
	changed[len(changed)/2] ^= 1
	for why, path := range map[string]string{
		"it is incomplete":       bad("cut", good[:len(good)-1]),
		"is wrong":               bad("changed", changed),
		"it does not begin with": bad("text", []byte("hello\nthis is no dump\nat all, and long enough for a head")),
		"data after its end":     bad("more", append(append([]byte{}, good...), 'x')),
		"this file is empty":     bad("empty", nil),
		"no such file":           filepath.Join(dir, "nothing"),
		"there is no backup":     dir,
	} {
		empty.want(1, "", why, "restore", path)
		empty.want(1, "", why, "restore", "--check", path)
	}
	empty.want(1, "", "standard input", "restore", "-")
	empty.want(1, "", "is a terminal or another device", "restore", os.DevNull)
	if r := empty.do(string(good[:len(good)-1]), "restore", "-"); r.exit != 1 || !strings.Contains(r.errs, "it is incomplete") {
		t.Errorf("a pipe that ends early: %+v", r)
	}
	empty.want(1, "", "accepts 1 arg(s), received 0", "restore")
	empty.want(1, "", "none of the others can be", "restore", "--resume", "--shard", "0", file)
	empty.want(1, "", "no shard 99", "restore", "--shard", "99", file)
	empty.want(1, "", "no such file", "dump", filepath.Join(dir, "no", "such", "dir"))
	if out := empty.do("", "scan"); out.out != "" || out.exit != 0 {
		t.Errorf("something was written: %+v", out)
	}
	left, err := filepath.Glob(filepath.Join(dir, "*.part-*"))
	if err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}

// foreignDump returns the dump of another cluster.
func foreignDump(t *testing.T) string {
	f, err := os.Create(filepath.Join(t.TempDir(), "foreign"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	w, err := dump.NewWriter(f, dump.Head{Cluster: 1, Shards: 3})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return f.Name()
}

// A lost shard is restored from a dump. The dump of another cluster is refused.
func TestRestoreOneShard(t *testing.T) {
	t.Parallel()
	p := startInMemory(t)
	db := p.open()
	for g := range topology.ID(2) {
		for i := range 20 {
			if err := db.Put(within(t, patience), keyOf(g)+fmt.Sprint(" of ", i), []byte("before")); err != nil {
				t.Fatal(err)
			}
		}
	}
	args := []string{"--servers", p.host + ":7000," + p.host + ":7100", "--key-file", filepath.Join(p.dir, "keys")}
	file := filepath.Join(p.dir, "dump")
	if out, errs, exit := run(t, append([]string{"dump", file}, args...)...); exit != 0 || !strings.Contains(out, "40 keys") {
		t.Fatal(out, errs, exit)
	}
	foreign := foreignDump(t)
	if _, errs, exit := run(t, append([]string{"restore", "--shard", "0", foreign}, args...)...); exit != 1 || !strings.Contains(errs, "and this is cluster 1 with 2") {
		t.Errorf("exit code %d, %s", exit, errs)
	}
	p.kill()
	p.start()
	p.eventually("all are lost", func(r *admin.ReplicaStatus) bool { return r.Lost })
	p.recovers(0)
	fresh := p.open()
	var mine, theirs string
	for i := range 20 {
		for g := range topology.ID(2) {
			if key := keyOf(g) + fmt.Sprint(" of ", i); fresh.ShardOf(key) == 0 {
				mine = key
			} else {
				theirs = key
			}
		}
	}
	if err := fresh.Put(within(t, patience), mine, []byte("after")); err != nil {
		t.Fatal(err)
	}
	out, errs, exit := run(t, append([]string{"restore", "--shard", "0", "-o", "json", file}, args...)...)
	var n counts
	if json.Unmarshal([]byte(out), &n) != nil || exit != 0 || n.Keys != 40 || n.Left != 1 || n.Same != 0 || n.Written == 0 || n.Written == 39 {
		t.Fatalf("exit code %d, %+v, %s", exit, n, errs)
	}
	if v, err := fresh.Get(within(t, patience), mine); err != nil || string(v) != "after" {
		t.Errorf("what was written since: %q, %v", v, err)
	}
	if _, err := fresh.Get(within(t, patience), theirs); !errors.Is(err, client.ErrDataLoss) {
		t.Errorf("a shard that was not recovered: %v", err)
	}
	if out, _, exit := run(t, append([]string{"restore", "--shard", "0", "-o", "json", file}, args...)...); exit != 0 || !strings.Contains(out, fmt.Sprintf(`"same":%d`, n.Written)) {
		t.Errorf("again: exit code %d, %s", exit, out)
	}
}

// A wrong number must not bring back the deleted keys of a healthy shard.
func TestRestoreRefusesAShardThatHasLostNothing(t *testing.T) {
	t.Parallel()
	s := smallSession(t)
	file := filepath.Join(t.TempDir(), "a.dump")
	s.want(0, "", "", "txn", "put erased 1; put kept 1")
	s.json(new(counts), "dump", file)
	s.want(0, "", "", "delete", "erased")
	s.want(1, "", "shard 0 has never lost data", "restore", "--shard", "0", file)
	s.want(0, "kept\n", "", "scan", "--keys-only")
}

func TestARedirectedDumpIsPrivate(t *testing.T) {
	t.Parallel()
	s := newSession(t)
	for _, mode := range []os.FileMode{0o644, 0o640} {
		out, err := os.Create(filepath.Join(t.TempDir(), "dump"))
		succeeds(t, err, out.Chmod(mode))
		cmd := exec.CommandContext(t.Context(), binary, "dump")
		cmd.Env, cmd.Stdout = s.env, out
		succeeds(t, cmd.Run())
		info, err := out.Stat()
		succeeds(t, err, out.Close())
		if info.Mode().Perm() != 0o600 || info.Size() == 0 {
			t.Errorf("a file of mode %v has mode %v and %d bytes", mode, info.Mode(), info.Size())
		}
	}
}

func TestAKilledRestoreLeavesTheShardsClosed(t *testing.T) {
	t.Parallel()
	_, file := filled(t)
	cluster := anodetest.Start(t)
	s := sessionWith(t, cluster.Config())
	leaveClosed(t, cluster)
	await(t, "the status says what to do", func() bool {
		got := s.do("", "status")
		return got.exit == 1 && strings.Contains(got.out, "anode restore --abandon") && strings.Contains(got.errs, "closed by a restore")
	})
	s.want(1, "", "a restore has begun and not ended", "get", "k")
	s.want(1, "", "with --resume", "restore", file)
	s.want(1, "", "takes no file", "restore", "--abandon", file)
	s.want(0, "abandoned: the shards serve the keys that the restore has written\n", "", "restore", "--abandon")
	s.want(0, "unchanged: no restore has closed a shard\n", "", "restore", "--abandon")
	s.want(0, "0\n", "", "count")

	leaveClosed(t, cluster)
	var n counts
	if s.json(&n, "restore", "--resume", file); n.Written != 1001 {
		t.Errorf("%+v", n)
	}
	if got := s.do("", "status"); got.exit != 0 {
		t.Errorf("status after the end: %+v", got)
	}
}
