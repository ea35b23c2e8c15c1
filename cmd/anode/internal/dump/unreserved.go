package dump

import (
	"bytes"
	"cmp"
	"fmt"

	"github.com/anodekv/anode/txn"
)

// A dump whose head has only five fields was written before keys that begin with byte 0 were
// reserved. Such keys are ordinary ones there, and some look like those of Redis collections. The
// reader returns each of them as the Redis key of the same name, so it collides with no other key.

// unreservedHead is the first byte of such a head: a MessagePack array of five elements.
const unreservedHead = 0x95

// redisString is what the Redis server puts before a string that begins with rootMagic.
const redisString = rootMagic + "v"

// Unreserved counts the pairs of an earlier dump that the Redis encoding affects.
type Unreserved struct {
	// Keys begin with byte 0, and are restored as Redis keys. FirstKey is one of them.
	Keys     uint64
	FirstKey string
	// Values begin like those of the Redis encoding, and are restored as they are. FirstValue is
	// the key of one of them.
	Values     uint64
	FirstValue string
}

// Warnings says what users must know about these pairs.
func (u *Unreserved) Warnings() (all []string) {
	if u.Keys > 0 {
		all = append(all, fmt.Sprintf("warning: %d keys begin with byte 0, such as %.64q. These keys are reserved now, so they are "+
			"restored as Redis keys: Redis clients find them under their names, and other clients do not see them", u.Keys, u.FirstKey))
	}
	if u.Values > 0 {
		all = append(all, fmt.Sprintf("warning: %d values begin with %q, such as that of key %.64q. They are restored as they are, "+
			"but the Redis server can take them for its own encoding: do not read them with Redis clients", u.Values, rootMagic, u.FirstValue))
	}
	return all
}

// convert returns a pair of an earlier dump as it has to be stored.
func (u *Unreserved) convert(key, value []byte) (storedKey, storedValue []byte, err error) {
	likeRedis := len(value) > len(rootMagic) && bytes.HasPrefix(value, []byte(rootMagic))
	if len(key) == 0 || key[0] != 0 {
		if likeRedis {
			u.Values, u.FirstValue = u.Values+1, cmp.Or(u.FirstValue, string(key))
		}
		return key, value, nil
	}
	u.Keys, u.FirstKey = u.Keys+1, cmp.Or(u.FirstKey, string(key))
	storedKey, storedValue = append([]byte{Escaped[0], Escaped[1], byte(len(key) >> 8), byte(len(key))}, key...), value
	if likeRedis {
		storedValue = append([]byte(redisString), value...)
	}
	if err := cmp.Or(txn.CheckKey(storedKey), txn.CheckValue(storedValue)); err != nil {
		return nil, nil, fmt.Errorf("key %.64q begins with byte 0, so it has to become a Redis key, which takes 4 bytes more: %w; "+
			"rename the key with the version that wrote the dump, and take a new one", key, err)
	}
	return storedKey, storedValue, nil
}
