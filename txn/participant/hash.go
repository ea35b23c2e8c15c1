package participant

import (
	"github.com/anodekv/anode/txn/mvcc"
	"github.com/cespare/xxhash/v2"
	"github.com/zeebo/xxh3"
)

// HashCommand returns the hash of a command: XXH3 if it is large, and otherwise XXH64.
func HashCommand(b []byte) uint64 {
	if len(b) >= mvcc.LargeValue {
		return xxh3.Hash(b)
	}
	return xxhash.Sum64(b)
}

// commandHash tells a retransmitted command from another one with the same ID. Below feature.XXH3,
// the record of a large command has its XXH64. The feature level can rise after a command was
// decoded, and before it is retransmitted. So a large command must be able to give both hashes.
type commandHash struct {
	sum   uint64 // of HashCommand
	large []byte // the command, if sum is its XXH3
}

func newCommandHash(b []byte, sum uint64) commandHash {
	if len(b) >= mvcc.LargeValue {
		return commandHash{sum, b}
	}
	return commandHash{sum: sum}
}

// forRecord returns the hash for a new record of a shard.
func (h commandHash) forRecord(of *Reader) uint64 {
	if h.large != nil && meaning(of.level).usesXXH64() {
		return xxhash.Sum64(h.large)
	}
	return h.sum
}

// matches reports whether this command has made a record, at any feature level.
func (h commandHash) matches(r *record) bool {
	return r.hash == h.sum || h.large != nil && r.hash == xxhash.Sum64(h.large)
}
