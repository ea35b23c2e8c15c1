package layers

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
)

func TestEveryImportIsInTheTable(t *testing.T) {
	for _, p := range packages(t) {
		for _, imported := range p.imports() {
			if err := check(p.path, imported); err != nil {
				t.Error(err)
			}
		}
		if _, ok := rowOf(p.path); !ok {
			t.Errorf("%s has no row in internal/layers/table_test.go: decide what it may import", p.path)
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
		for _, never := range []string{"/mvcc", "/occ", "/btree", "/shard/server", "/shard/replica", "/twopc/participant", "/twopc/leader"} {
			if strings.Contains(path, never) {
				t.Errorf("client depends on %s", path)
			}
		}
	}
}

// An edit of the table must not remove a rule by mistake, so each rule refuses an example.
func TestTheTableRefuses(t *testing.T) {
	for _, c := range []struct{ from, to string }{
		{"./shard", "./paxos/wire"},
		{"./paxos/wire", "./txn"},
		{"./paxos", "./txn"},
		{"./paxos", "time"},
		{"./paxos", "net/netip"},
		{"./paxos", "log/slog"},
		{"./paxos", "sync/atomic"},
		{"./txn", "./paxos"},
		{"./txn/occ", "context"},
		{"./txn/twopc", "./txn/tapir"},
		{"./txn/tapir", "./txn/twopc"},
		{"./shard/mvcc", "os"},
		{"./bpf/model", "github.com/cilium/ebpf"},
		{"./paxos/transport", "./paxos"},
		{"./paxos/transport", "./txn/twopc"},
		{"./bpf", "./client"},
		{"./shard/replica", "./bpf"},
		{"./shard/replica", "./txn"},
		{"./shard/multipaxos", "./bpf"},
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
		{"./bench/lab/sim", "./cmd/anode-lab"},
		{"./client", "./shard/mvcc"},
		{"./txn/twopc/coordinator", "./txn/occ"},
		{"./txn/twopc/coordinator", "./txn/twopc/leader"},
		{"./txn/twopc/participant", "./txn/twopc/leader"},
		{"./txn/twopc/participant", "./txn/route"},
		{"./txn/twopc/leader", "./txn/twopc/coordinator"},
		{"./bench/ycsb", "github.com/spf13/cobra"},
		{"./bench/lab/sim", "github.com/cilium/ebpf/link"},
		{"./cmd/anode", "github.com/spf13/viper"},
		{"./cmd/anode", "github.com/hashicorp/go-msgpack/v2/codec"},
		{"./client", "github.com/prometheus/client_golang/prometheus"},
		{"./attic", "./shard"},
		{"./paxos", "./internal/mutant"},
		{"./cmd/anode", "./internal/mutant"},
	} {
		if check(c.from, c.to) == nil {
			t.Errorf("%s may import %s: a rule is missing", c.from, c.to)
		}
	}
}

func TestTheTableAllows(t *testing.T) {
	for _, c := range []struct{ from, to string }{
		{"./paxos", "./paxos/wire"},
		{"./paxos", "math/rand/v2"},
		{"./txn", "./shard"},
		{"./txn/tapir", "./txn/ir"},
		{"./shard/mvcc", "./txn"},
		{"./shard/mvcc", "github.com/tidwall/btree"},
		{"./paxos/wire", "net/netip"},
		{"./paxos/wire", "github.com/hashicorp/go-msgpack/v2/codec"},
		{"./paxos/transport", "golang.org/x/sys/unix"},
		{"./bench/lab/netns", "github.com/cilium/ebpf"},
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
	r, ok := rowOf(from)
	if !ok {
		return fmt.Errorf("%s imports %s but has no row in the table", from, to)
	}
	if matchAny(r.never, to) {
		return fmt.Errorf("%s imports %s, which its row in the table forbids", from, to)
	}
	if strings.HasPrefix(to, "./") && !matchAny(r.may, to) {
		return fmt.Errorf("%s imports %s, which its row in the table does not allow", from, to)
	}
	return nil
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

func rowOf(path string) (row, bool) {
	for _, r := range table {
		if matchAny(r.packages, path) {
			return r, true
		}
	}
	return row{}, false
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
