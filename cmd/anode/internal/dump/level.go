package dump

import (
	"errors"
	"fmt"
	"io"

	"github.com/anodekv/anode/internal/paxos/feature"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
)

// checkLevel refuses data that the older nodes or Redis servers of a cluster would not understand.
func (r *Restore) checkLevel(level wire.Level) error {
	if level >= feature.Sums {
		return nil
	}
	in, err := NewReader(r.File.fromStart())
	for err == nil {
		var key, value []byte
		const refusal = "the dump has %s that needs feature level %d, and the cluster is at level %d; nothing was written\n" +
			"Hint: upgrade and start all nodes, and check feature-level in their config files"
		switch key, value, err = in.Next(); {
		case err != nil:
		case hasLongNames(string(key), value):
			return fmt.Errorf(refusal, "a long Redis field or member", feature.Sums, level)
		case level < feature.Large && len(value) > txn.BasicValueBytes:
			return fmt.Errorf(refusal, "a large value", feature.Large, level)
		case level < feature.Users && needsRedisLevel(string(key), value):
			return fmt.Errorf(refusal, "Redis data", feature.Users, level)
		}
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// needsRedisLevel reports whether a pair is the owner key of a stream, a key of a database other
// than 0, or the root of a sorted set with an index. That is a hash with bit 47 in its count.
func needsRedisLevel(key string, value []byte) bool {
	const letter, bit47 = len(rootMagic), len(rootMagic) + 1 + generationBytes + 2
	if key >= Escaped {
		return generationOf(value) != "" && len(value) > bit47 && value[letter] == 'h' && value[bit47]&0x80 != 0
	}
	return key >= databases || isOwner(key) && key[:len(Owners)] != Owners
}

// hasLongNames reports whether a pair is the root of a collection with fields or members that do
// not fit into a key. Such a root has the letter of a hash or a set, and bit 38 or 39 in its count.
func hasLongNames(key string, value []byte) bool {
	const letter, bit39 = len(rootMagic), len(rootMagic) + 1 + generationBytes + 3
	if isPart := Owners <= key && key < databases; isPart || generationOf(value) == "" || len(value) <= bit39 {
		return false
	}
	return (value[letter] == 'h' || value[letter] == 's') && value[bit39]&0xc0 != 0
}
