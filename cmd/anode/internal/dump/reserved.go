package dump

import "bytes"

// The Redis protocol keeps a part of its data in reserved keys. These are their prefixes.
const (
	// Owners name the keys of hashes, sets and lists. If such a key is missing, a Redis server
	// deletes its Elements. All keys from Owners up to Elements are of this sort.
	Owners   = "\x00c"
	Elements = "\x00e"
	// databases is where the keys of the Redis databases other than 0 begin. Escaped follows them.
	databases = "\x00\xe0"
	// Escaped are the Redis keys that anode would refuse. All ordinary keys follow them.
	Escaped = "\x00\xff"

	election = "\x00l"
	messages = "\x00p"
)

func isOwner(key string) bool { return Owners <= key && key < Elements }

// Omits reports whether dumps leave out a key, because it matters only to running Redis servers.
func Omits(key []byte) bool {
	return bytes.HasPrefix(key, []byte(election)) || bytes.HasPrefix(key, []byte(messages))
}
