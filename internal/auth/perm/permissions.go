// Package perm defines user records, and decides what their holders may do. Shards, the base
// ports of nodes, the Redis server and the command line share it.
package perm

import "slices"

// Permissions are the prefixes of the keys that a user may read and write. Write includes read,
// because conditions and sums reveal values. The empty prefix covers all keys, the reserved ones
// too.
type Permissions struct {
	Read, Write []string
	// Admin includes all keys, the user records, and commands about nodes.
	Admin bool
}

// All are the permissions of the user "default".
var All = Permissions{Admin: true}

// MayWrite reports whether the user may write or delete the key.
func (r *Permissions) MayWrite(key []byte) bool {
	return r.Admin || slices.ContainsFunc(r.Write, func(p string) bool { return begins(key, p) })
}

// MayRead reports whether the user may read the key.
func (r *Permissions) MayRead(key []byte) bool {
	return r.MayWrite(key) || slices.ContainsFunc(r.Read, func(p string) bool { return begins(key, p) })
}

// MayReadRange reports whether one prefix covers the keys from start up to, and without, end. An
// empty end means the end of all keys.
func (r *Permissions) MayReadRange(start, end []byte) bool {
	covers := func(p string) bool { return begins(start, p) && endsWithin(end, p) }
	return r.Admin || slices.ContainsFunc(r.Write, covers) || slices.ContainsFunc(r.Read, covers)
}

func begins(key []byte, prefix string) bool {
	return len(key) >= len(prefix) && string(key[:len(prefix)]) == prefix
}

// endsWithin reports whether end is at most the first key after all keys with the prefix.
func endsWithin(end []byte, prefix string) bool {
	for i := len(prefix) - 1; i >= 0; i-- {
		if prefix[i] != 0xff {
			return len(end) > 0 && string(end) <= prefix[:i]+string([]byte{prefix[i] + 1})
		}
	}
	return true // no key comes after those with the prefix
}
