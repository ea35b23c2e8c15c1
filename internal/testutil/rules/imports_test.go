package rules

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
)

func TestImportsFollowTheLayers(t *testing.T) {
	for _, p := range packages(t) {
		for _, imported := range p.imports() {
			if err := check(p.path, imported); err != nil {
				t.Error(err)
			}
		}
		if layers[folderOf(p.path)] == 0 {
			t.Errorf("%s is in no layer: move it to one of %v", p.path, layers)
		}
	}
}

// Programs that link the client must not compile a store, a validator or a server.
func TestTheClientContainsNoStore(t *testing.T) {
	cmd := exec.Command("go", "list", "-deps", "./client")
	cmd.Dir = root
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("listing the dependencies of client: %v", err)
	}
	for _, path := range strings.Fields(string(out)) {
		for _, never := range []string{"/mvcc", "/occ", "/btree", "/shard/server", "/shard/replica", "/txn/participant", "/txn/leader"} {
			if strings.Contains(path, never) {
				t.Errorf("client depends on %s", path)
			}
		}
	}
}

// An edit of the table must not remove a rule by mistake, so each rule refuses an example.
func TestTheTableRefuses(t *testing.T) {
	for _, c := range []struct{ from, to string }{
		{"./txn/topology", "./internal/wire"},
		{"./internal/wait", "./paxos/times"},
		{"./bpf", "./txn"},
		{"./txn/route", "./bpf/model"},
		{"./client", "./redis"},
		{"./internal/auth/login", "./txn"},
		{"./txn", "./internal/transport"},
		{"./internal/wire", "./txn"},
		{"./paxos", "./txn"},
		{"./paxos", "time"},
		{"./paxos", "net/netip"},
		{"./paxos", "log/slog"},
		{"./paxos", "sync/atomic"},
		{"./txn", "./paxos"},
		{"./txn/occ", "context"},
		{"./txn/twopc", "./txn/tapir"},
		{"./txn/tapir", "./txn/twopc"},
		{"./txn/mvcc", "os"},
		{"./bpf/model", "github.com/cilium/ebpf"},
		{"./internal/transport", "./paxos"},
		{"./internal/transport", "./txn/twopc"},
		{"./bpf", "./client"},
		{"./shard/replica", "./bpf"},
		{"./shard/replica", "./txn"},
		{"./shard/engine", "./bpf"},
		{"./shard/replica", "./client"},
		{"./shard/journal", "./txn"},
		{"./shard/journal", "./shard/replica"},
		{"./shard/server", "./client"},
		{"./shard/admin", "./shard/server"},
		{"./shard/offload", "./txn"},
		{"./shard/server", "github.com/spf13/viper"},
		{"./client", "./shard/server"},
		{"./client", "./bpf"},
		{"./client", "./cmd/anode"},
		{"./client", "./bench/runner"},
		{"./client/anodetest", "./bench/runner"},
		{"./shard/local", "./client"},
		{"./bench/sim", "./cmd/anode-lab"},
		{"./client", "./txn/mvcc"},
		{"./txn/coordinator", "./txn/occ"},
		{"./txn/coordinator", "./txn/leader"},
		{"./txn/participant", "./txn/leader"},
		{"./txn/participant", "./txn/route"},
		{"./txn/leader", "./txn/coordinator"},
		{"./bench/ycsb", "github.com/spf13/cobra"},
		{"./bench/sim", "github.com/cilium/ebpf/link"},
		{"./cmd/anode", "github.com/spf13/viper"},
		{"./cmd/anode", "github.com/hashicorp/go-msgpack/v2/codec"},
		{"./client", "github.com/prometheus/client_golang/prometheus"},
		{"./attic", "./txn"},
		{"./paxos", "./internal/testutil/mutant"},
		{"./cmd/anode", "./internal/testutil/mutant"},
	} {
		if check(c.from, c.to) == nil {
			t.Errorf("%s may import %s: a rule is missing", c.from, c.to)
		}
	}
}

func TestTheTableAllows(t *testing.T) {
	for _, c := range []struct{ from, to string }{
		{"./paxos", "./internal/wire"},
		{"./paxos", "math/rand/v2"},
		{"./txn", "./txn/topology"},
		{"./txn/tapir", "./txn/ir"},
		{"./txn/mvcc", "./txn"},
		{"./txn/mvcc", "github.com/tidwall/btree"},
		{"./internal/wire", "net/netip"},
		{"./internal/wire", "github.com/hashicorp/go-msgpack/v2/codec"},
		{"./internal/transport", "golang.org/x/sys/unix"},
		{"./bench/netns", "github.com/cilium/ebpf"},
		{"./shard/admin", "github.com/prometheus/client_golang/prometheus"},
		{"./cmd/anode", "./cmd/anode/internal/config"},
		{"./cmd/anode/internal/config", "github.com/spf13/viper"},
		{"./cmd/anode-lab", "github.com/spf13/viper"},
	} {
		if err := check(c.from, c.to); err != nil {
			t.Error(err)
		}
	}
}

// check returns why a package may not import another, or nil.
func check(from, to string) error {
	if err := checkRestricted(from, to); err != nil {
		return err
	}
	r, ours := rowOf(from), strings.HasPrefix(to, "./")
	switch {
	case layers[folderOf(from)] == 0:
		return fmt.Errorf("%s is in no layer", from)
	case ours && folderOf(to) != folderOf(from) && layers[folderOf(to)] >= layers[folderOf(from)]:
		return fmt.Errorf("%s imports %s, which is in no lower layer", from, to)
	case matchAny(r.never, to):
		return fmt.Errorf("%s imports %s, which its row in table_test.go forbids", from, to)
	case ours && r.pure && !rowOf(to).pure && !matchAny(forCores, to):
		return fmt.Errorf("%s is pure, and imports %s, which is not", from, to)
	}
	return nil
}

// folderOf returns the folder at the top that has a package.
func folderOf(path string) string {
	name, _, _ := strings.Cut(strings.TrimPrefix(path, "./"), "/")
	return name
}

// checkRestricted returns why a package may not import one that only others may import, or nil.
func checkRestricted(from, to string) error {
	if match("./cmd/anode-lab/...", from) {
		return nil
	}
	for _, k := range restricted {
		if match(k.of, to) && !matchAny(k.packages, from) {
			return fmt.Errorf("%s imports %s, which only %s may do", from, to, strings.Join(k.packages, " and "))
		}
	}
	return nil
}

func rowOf(path string) row {
	for _, r := range table {
		if matchAny(r.packages, path) {
			return r
		}
	}
	return row{}
}

func matchAny(patterns []string, path string) bool {
	for _, p := range patterns {
		if match(p, path) {
			return true
		}
	}
	return false
}

// match understands the go command's patterns as far as the table uses them: "./a/b" and
// "./a/b/...".
func match(pattern, path string) bool {
	below, tree := strings.CutSuffix(pattern, "/...")
	return path == below || tree && strings.HasPrefix(path, below+"/")
}
