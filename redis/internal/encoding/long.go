package encoding

import (
	"crypto/sha256"
	"strings"
)

// A field or member that does not fit into a key is stored under a stub: its head, its SHA-256 and
// stubMark. A further key has the whole name. Stubs sort like their names, except among names with
// the same head.
const (
	stubMark     = "\x00\xffAstub\x00"
	stubTail     = sha256.Size + len(stubMark)
	maxHeadBytes = 1024
)

// nameRoom returns the length of the longest name that fits into the keys of a collection.
func (r *Root) nameRoom() int {
	room := MaxKeyBytes - (headBytes + len(r.Tag) + 8)
	if r.Type == SortedSet {
		return room - len(ByScore) - 8
	}
	return room - len(ByName) - 4
}

// HeadBytes returns how many bytes of a name its stub begins with.
func (r *Root) HeadBytes() int { return min(max(r.nameRoom()-stubTail, 0), maxHeadBytes) }

// IsStub reports whether a name has the form of a stub.
func (r *Root) IsStub(name string) bool {
	return strings.HasSuffix(name, stubMark) && len(name) == r.HeadBytes()+stubTail
}

// Abridge returns the stored form of a name. A name that looks like a stub gets one, too.
func (r *Root) Abridge(name string) (stored string, stub bool) {
	if len(name) <= r.nameRoom() && !r.IsStub(name) {
		return name, false
	}
	sum := sha256.Sum256([]byte(name))
	return name[:r.HeadBytes()] + string(sum[:]) + stubMark, true
}

// AtWhole returns the suffix of the key whose value is the name of a stub.
func AtWhole(stub string) string { return "w" + stub[len(stub)-stubTail:][:sha256.Size] }

// A root with [Root.Stubs] has its type in two bits of its count, and the letter of another type.
// So servers of earlier versions refuse its commands, but rename, delete and clean it up.
const (
	stubsShift = memberBits - 2
	stubsMask  = 3 << stubsShift
)

var (
	typesWithStubs   = []Type{None, Hash, Set, SortedSet}
	lettersWithStubs = []Type{None, Set, Hash, Set}
)
