package dump

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/txn"
)

// ErrDamaged means that a file is not a complete dump. The error that wraps it has the details.
var ErrDamaged = errors.New("not a complete dump")

const (
	// magic and version are in the head. Readers refuse other versions.
	magic   = "anode dump"
	version = 1

	// blockBytes is the size at which a block is written.
	blockBytes = 256 << 10
	// maxBody limits a frame: a block that is almost full, and the largest pair.
	maxBody = blockBytes + txn.MaxValueBytes + 2*txn.MaxKeyBytes
	// maxHead limits the first frame, which can have all users.
	maxHead = perm.MaxRecords * 2 * perm.MaxPrefixBytes
	// headBytes and sumBytes are the sizes before and after each body.
	headBytes = 5
	sumBytes  = 4
)

// The kinds of frames.
const (
	kindHead byte = iota + 1
	kindBlock
	kindEnd
	// kindExpiring is a block with expiries. It has a kind of its own, so that older versions
	// refuse the dump. They would restore keys that never expire.
	kindExpiring
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Head describes a dump.
type Head struct {
	Magic   string
	Version uint32
	// Cluster and Shards are those of the cluster that was dumped.
	Cluster uint64
	Shards  uint32
	// Time is the point in time that the dump shows, in nanoseconds since the Unix epoch.
	Time int64
	// Incomplete are the shards that had no leader.
	Incomplete []Incomplete
	// Users is nil if the dump was taken without them.
	Users []perm.Encoded
}

// SetUsers adds the users to the head.
func (h *Head) SetUsers(t perm.Table) {
	h.Users = []perm.Encoded{}
	for r := range t.All() {
		h.Users = append(h.Users, r.Encoded())
	}
}

// Incomplete is a shard that had no leader. The dump has the copy of one node. Later writes can be
// missing, and transactions over several shards can be torn.
type Incomplete struct {
	Shard uint32
	// Node is empty if no node had a copy.
	Node string
	// Until is the time of the last write in the copy, in nanoseconds since the Unix epoch.
	Until int64
	// Slots names those of which older writes can be missing, too, or is empty.
	Slots string
}

// block has some pairs. Keys and values have the same indexes.
type block struct{ Keys, Values [][]byte }

// expiringBlock is a block in which a key expires. The others have the expiry 0.
type expiringBlock struct {
	Block   block
	Expires []txn.Timestamp
}

// end is the last frame of a dump.
type end struct {
	Count Count
	Sum   []byte
}

// Count is the size of a dump.
type Count struct {
	Pairs      uint64 `json:"keys"`
	KeyBytes   uint64 `json:"key_bytes"`
	ValueBytes uint64 `json:"value_bytes"`
}

func (c *Count) add(key, value []byte) {
	c.Pairs++
	c.KeyBytes += uint64(len(key))
	c.ValueBytes += uint64(len(value))
}

// Summary describes a complete dump.
type Summary struct {
	Head
	Count
	// Sum is the SHA-256 of everything before the end.
	Sum [sha256.Size]byte
	// Unreserved is empty unless the dump is older than reserved keys.
	Unreserved Unreserved
}

func damaged(format string, args ...any) error {
	return fmt.Errorf("%w: %w", ErrDamaged, fmt.Errorf(format, args...))
}
