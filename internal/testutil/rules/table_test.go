package rules

import "slices"

// layers has the rank of each folder at the top. A package imports only its own folder and those of
// lower ranks.
var layers = map[string]int{
	"internal": 1,
	"paxos":    2, "txn": 2, "bpf": 2,
	"shard": 3, "client": 4, "redis": 5, "bench": 6, "cmd": 7, "examples": 8,
}

// A row has further rules for some packages. Patterns are those of the go command: "./txn" is one
// package of this module, and "./txn/..." includes all below it. Other paths belong to the standard
// library or to other modules.
type row struct {
	packages []string
	// never lists packages of any module that they must not import directly.
	never []string
	// pure marks protocol cores, see pure_test.go. Of this module they import only each other, and
	// the packages of forCores.
	pure bool
}

// forCores lists packages that are not pure, but whose results a simulation can replay.
var forCores = []string{"./internal/wire", "./internal/wire/readcache", "./internal/wire/seal", "./txn/mvcc/prefetch", "./internal/serial"}

// world lists what a core must not import, because the simulator could not replay it: the network,
// the clock, the operating system, the scheduler and unseeded randomness. pure_test.go checks the
// use of math/rand.
var world = []string{
	"net/...", "time/...", "os/...", "sync/...", "context", "log/...", "syscall", "runtime/...",
	"crypto/rand", "hash/maphash",
	"github.com/cilium/ebpf/...", "github.com/prometheus/...", "golang.org/x/sync/...", "golang.org/x/sys/...",
}

var (
	// core is what cores other than the log's own must not import.
	core = with(world, "./paxos")
	// coreWithAddresses allows net/netip, which does no I/O.
	coreWithAddresses = with(without(core, "net/..."), "net", "net/http/...", "net/rpc/...", "net/smtp", "net/textproto")
)

// The first row that matches a package applies.
var table = []row{
	{packages: []string{"./paxos", "./paxos/ir"}, never: world, pure: true},
	{packages: []string{"./internal/wire"}, never: []string{"./..."}},

	{packages: []string{"./txn/topology"}, never: with(world, "./..."), pure: true},
	{packages: []string{"./txn/tapir"}, never: with(core, "./txn/twopc", "./txn/coordinator", "./txn/leader/...", "./txn/participant"), pure: true},
	{packages: []string{"./txn/twopc"}, never: with(core, "./txn/tapir"), pure: true},
	{packages: []string{"./txn/coordinator"}, never: with(core, "./txn/occ", "./txn/leader"), pure: true},
	// The state is a function of the log. A leader reads it, and asks other shards.
	{packages: []string{"./txn/participant"}, never: with(core, "./txn/route", "./txn/leader"), pure: true},
	{packages: []string{"./txn/leader"}, never: with(core, "./txn/coordinator"), pure: true},
	// The store's index and the table of locks have a random seed, as Go's maps have. No result
	// depends on it.
	{packages: []string{"./txn/mvcc", "./txn/occ"}, never: without(core, "hash/maphash"), pure: true},
	// Tests switch on the overwriting of freed slots for their whole process.
	{packages: []string{"./txn/mvcc/slab"}, never: with(without(core, "sync/..."), "sync"), pure: true},
	{packages: []string{"./txn/mvcc/prefetch"}, never: []string{"./..."}},
	{packages: []string{"./txn/metadata", "./shard/gossip"}, never: coreWithAddresses, pure: true},
	{packages: []string{"./txn/...", "./paxos/...", "./internal/wire/codec", "./internal/transport/pathmtu", "./internal/transport/times",
		"./internal/rtt", "./internal/feature", "./internal/auth/perm", "./bpf/model", "./shard/status"}, never: core, pure: true},

	// The replica loop knows the offload only through an interface that it declares itself.
	{packages: []string{"./shard/replica"}, never: []string{"./txn/...", "./bpf/..."}},
	{packages: []string{"./shard/engine"}, never: []string{"./bpf/..."}},
	{packages: []string{"./shard/journal"}, never: []string{"./txn/...", "./shard/replica"}},
	{packages: []string{"./shard/offload"}, never: []string{"./txn/..."}},
	{packages: []string{"./shard/admin"}, never: []string{"./bpf/...", "./shard/server"}},

	{packages: []string{"./client"},
		never: []string{"./bpf/...", "./txn/mvcc", "./shard/admin", "./shard/engine", "./shard/offload", "./shard/replica", "./shard/server"}},
	// Locks use only the calls of a client, and its process.
	{packages: []string{"./client/lock"}, never: []string{"./client/internal/conn", "./internal/wire/...", "./internal/transport/...",
		"./internal/feature", "./paxos/...", "./txn/...", "./shard/..."}},
	{packages: []string{"./examples/..."}, never: []string{"./internal/..."}},
}

// A restriction lists the only packages that may import some others. cmd/anode-lab is exempt,
// because it is not a part of the product.
type restriction struct {
	of       string
	packages []string
}

var restricted = []restriction{
	{"./internal/testutil/mutant", []string{"./internal/testutil/..."}},
	{"./cmd/...", []string{"./cmd/..."}},
	{"github.com/spf13/cobra/...", []string{"./cmd/..."}},
	{"github.com/spf13/viper/...", []string{"./cmd/anode/internal/config"}},
	{"go.yaml.in/yaml/...", []string{"./cmd/anode/internal/config"}},
	{"github.com/hashicorp/go-msgpack/...", []string{"./internal/wire"}},
	{"github.com/cilium/ebpf/...", []string{"./bpf", "./bench/netns"}},
	{"github.com/prometheus/...", []string{"./shard/admin", "./cmd/...", "./internal/volatile"}},
}

// with returns list and more in a new slice, so that rows never share a backing array.
func with(list []string, more ...string) []string {
	return append(append([]string(nil), list...), more...)
}

func without(list []string, path string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(p string) bool { return p == path })
}
