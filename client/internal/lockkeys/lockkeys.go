// Package lockkeys names the keys of locks, as far as scans must know them.
//
// A lock rewrites some of its keys all the time, only so that they do not expire. If a transaction
// validated those, it could not commit after a scan that takes longer than a renewal. If it kept
// the renewals away, the lock would be lost. So transactions leave them out.
package lockkeys

import (
	"fmt"
	"hash/crc32"
	"strings"
)

const (
	places     = "place/"
	digits     = 19
	suffixSize = len("/{01234567}/")
)

// Prefix returns how the keys of the lock with a name begin. It adds a hash tag. One in the name
// comes first, and counts.
func Prefix(name string) string {
	return fmt.Sprintf("%s/{%08x}/", name, crc32.ChecksumIEEE([]byte(name)))
}

// Place returns the key of a place in the queue.
func Place(prefix string, number int64) string {
	return fmt.Sprintf("%s%s%0*d", prefix, places, digits, number)
}

// Room returns the key with which the waiter at a place reserves memory.
func Room(prefix string, number int64) string {
	return fmt.Sprintf("%sroom/%0*d", prefix, digits, number)
}

// Renewed returns the range of all places and rooms of a lock, if a key is one of its places. The
// checksum of the name tells it from the keys of programs.
func Renewed(key string) (start, end string, ok bool) {
	n := len(key) - len(places) - digits
	if n <= suffixSize || !strings.HasPrefix(key[n:], places) || key[:n] != Prefix(key[:n-suffixSize]) {
		return "", "", false
	}
	return key[:n] + places, key[:n] + "room0", true
}
