package dump

import "bytes"

// The Redis protocol keeps a part of its data in reserved keys. These are their prefixes.
const (
	// Owners name the keys of hashes, sets and lists. If such a key is missing, a Redis server
	// deletes its Elements.
	Owners   = "\x00c"
	Elements = "\x00e"
	// Escaped are the Redis keys that anode would refuse. All ordinary keys follow them.
	Escaped = "\x00\xff"

	election = "\x00l"
	messages = "\x00p"
)

// Omits reports whether dumps leave out a key, because it matters only to running Redis servers.
func Omits(key []byte) bool {
	return bytes.HasPrefix(key, []byte(election)) || bytes.HasPrefix(key, []byte(messages))
}
