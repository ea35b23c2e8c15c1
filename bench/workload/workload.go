package workload

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Kind is the kind of an operation.
type Kind uint8

// The kinds. The operations of Retwis are transactions.
const (
	Read Kind = iota
	Update
	Insert
	Scan
	ReadModifyWrite
	UpdateField // read a record and change one of its fields
	Add         // add to numbers, unread
	AddUser
	Follow
	PostTweet
	Timeline
	Transfer // read and write the popular key and one other
	Fee      // read and write a key, and add to [FeeKey]
	kinds
)

func (k Kind) String() string {
	return [...]string{"read", "update", "insert", "scan", "read_modify_write", "update_field", "add",
		"add_user", "follow", "post_tweet", "timeline", "transfer", "fee"}[k]
}

// FeeKey is the popular number to which each [Fee] adds.
const FeeKey = "userfees"

// Op is one operation: a transaction that reads some keys and then writes some, or a scan.
type Op struct {
	Kind Kind
	// Reads and Writes are keys. Each list has no duplicates.
	Reads, Writes []string
	// ScanKeys is the number of keys of a scan that starts at Reads[0].
	ScanKeys int
	// Value is written to each key. For an UpdateField it is only the new field, see [Op.Record].
	Value []byte
	// Due is the time from which the latency counts. Whoever runs the operation sets it.
	Due time.Time

	offset   int    // of the field that an UpdateField changes
	inserted uint64 // number of the key that an Insert adds
}

// Record returns what an UpdateField writes if the record was old: a copy with the new field.
func (op *Op) Record(old []byte) []byte {
	record := make([]byte, max(len(old), op.offset+len(op.Value)))
	copy(record, old)
	copy(record[op.offset:], op.Value)
	return record
}

// Config configures a workload.
type Config struct {
	// Name is one of [Names].
	Name string
	// Distribution is the distribution of the keys; the default depends on the workload.
	Distribution Distribution
	// Keys is the initial number of keys, at least 10.
	Keys int
	// ValueBytes is the size of each value; the default depends on the workload.
	ValueBytes int
	// Ordered names keys by their number, so that keys that are inserted one after another are
	// neighbours. Otherwise the number is hashed. This corresponds to YCSB's insertorder=ordered
	// and hashed.
	Ordered bool
	// Seed determines the operations of all clients.
	Seed uint64
}

// share is one kind of operation in a mix.
type share struct {
	percent int
	kind    Kind
}

type shape struct {
	name         string
	distribution Distribution
	valueBytes   int
	mix          []share
	keys         int // of a read-modify-write, an Add and an Update
}

const (
	// ycsbValueBytes is the size of a YCSB record: ten fields of 100 bytes. Here it is one value.
	ycsbValueBytes = 1000
	ycsbFields     = 10
	valueBytes     = 100
	maxScanKeys    = 100 // YCSB's maxscanlength
	minKeys        = 10  // the maximum of Retwis
	maxTimeline    = 10
	maxWrites      = 32
	// A run inserts into one of so many ranges of numbers, which all have at most 12 digits.
	insertRanges, insertRange = 90_001, 10_000_000

	// MaxKeys limits the number of keys.
	MaxKeys = 1 << 31
	// MaxValueBytes is the limit of the store.
	MaxValueBytes = 8 << 20
)

// The workloads. Those of YCSB follow its files workloada to workloadf, except for ycsb-a-blind,
// which writes whole records without reading them. Retwis follows the client of TAPIR's evaluation.
var shapes = []shape{
	{"put", Uniform, valueBytes, []share{{100, Update}}, 1},
	{"get", Uniform, valueBytes, []share{{100, Read}}, 1},
	{"rmw2", Uniform, valueBytes, []share{{100, ReadModifyWrite}}, 2},
	{"hot-transfer", Uniform, valueBytes, []share{{100, Transfer}}, 2},
	{"hot-add", Uniform, valueBytes, []share{{100, Fee}}, 1},
	{"add2", Uniform, valueBytes, []share{{100, Add}}, 2},
	{"put32", Uniform, valueBytes, []share{{100, Update}}, maxWrites},
	{"retwis", Uniform, valueBytes, []share{{5, AddUser}, {15, Follow}, {30, PostTweet}, {50, Timeline}}, 0},
	{"ycsb-a", Zipfian, ycsbValueBytes, []share{{50, Read}, {50, UpdateField}}, 1},
	{"ycsb-a-blind", Zipfian, ycsbValueBytes, []share{{50, Read}, {50, Update}}, 1},
	{"ycsb-b", Zipfian, ycsbValueBytes, []share{{95, Read}, {5, UpdateField}}, 1},
	{"ycsb-c", Zipfian, ycsbValueBytes, []share{{100, Read}}, 1},
	{"ycsb-d", Latest, ycsbValueBytes, []share{{95, Read}, {5, Insert}}, 1},
	{"ycsb-e", Zipfian, ycsbValueBytes, []share{{95, Scan}, {5, Insert}}, 1},
	{"ycsb-f", Zipfian, ycsbValueBytes, []share{{50, Read}, {50, ReadModifyWrite}}, 1},
}

// Names lists all workloads.
func Names() []string {
	var names []string
	for _, s := range shapes {
		names = append(names, s.name)
	}
	return names
}

// Workload is shared by all clients of a run.
type Workload struct {
	cfg   Config
	shape shape
	space *keyspace
	ranks Zipf // over the number of keys, if the distribution is Latest
	// choose is shared by all generators, unless the distribution is Latest.
	choose chooser
}

// New returns a workload, or an error if the configuration is invalid.
func New(cfg Config) (*Workload, error) {
	i := slices.IndexFunc(shapes, func(s shape) bool { return s.name == cfg.Name })
	switch {
	case i < 0:
		return nil, fmt.Errorf("no workload is called %q: choose one of %s", cfg.Name, strings.Join(Names(), ", "))
	case cfg.Keys < minKeys || cfg.Keys > MaxKeys:
		return nil, fmt.Errorf("%d keys: choose a number from %d to %d", cfg.Keys, minKeys, MaxKeys)
	case cfg.ValueBytes < 0 || cfg.ValueBytes > MaxValueBytes:
		return nil, fmt.Errorf("values of %d bytes: choose a size from 1 to %d, or 0 for the workload's own", cfg.ValueBytes, MaxValueBytes)
	case cfg.Distribution != "" && !slices.Contains(Distributions, cfg.Distribution):
		return nil, fmt.Errorf("no distribution is called %q: choose one of %v", cfg.Distribution, Distributions)
	}
	w := &Workload{cfg: cfg, shape: shapes[i], space: newKeyspace(uint64(cfg.Keys))}
	w.cfg.Distribution = cmp.Or(cfg.Distribution, w.shape.distribution)
	w.cfg.ValueBytes = cmp.Or(cfg.ValueBytes, w.shape.valueBytes)
	if w.cfg.Distribution == Latest {
		w.ranks = *NewZipf(uint64(cfg.Keys))
	}
	w.choose = w.newChooser()
	return w, nil
}

// Config returns the configuration with all defaults.
func (w *Workload) Config() Config { return w.cfg }

// Key returns the name of key n. YCSB hashes the number unless keys are ordered. Ordered names are
// padded, so that they sort like their numbers. Workloads that add have keys of their own, because
// the keys of other workloads do not hold numbers. The names of inserted keys depend on the seed,
// so that they are new in each run.
func (w *Workload) Key(n uint64) string {
	if n >= uint64(w.cfg.Keys) {
		n += w.cfg.Seed % insertRanges * insertRange
	}
	if w.adds() {
		return "usersum" + strconv.FormatUint(fnv64(n), 10)
	}
	if !w.cfg.Ordered {
		return "user" + strconv.FormatUint(fnv64(n), 10)
	}
	// Equivalent to "user%012d", but faster.
	name := [16]byte([]byte("user000000000000"))
	for i := len(name) - 1; n > 0; i-- {
		if i < len("user") {
			panic("workload: a number of more than 12 digits is no key's")
		}
		name[i] += byte(n % 10)
		n /= 10
	}
	return string(name[:])
}

func (w *Workload) adds() bool { return w.does(Add) }

func (w *Workload) does(kind Kind) bool {
	return slices.ContainsFunc(w.shape.mix, func(s share) bool { return s.kind == kind })
}
