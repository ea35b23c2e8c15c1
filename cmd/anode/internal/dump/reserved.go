package dump

import "bytes"

// The Redis protocol keeps a part of its data in reserved keys. These are their prefixes.
const (
	// Owners name the keys of hashes, sets and lists. If such a key is missing, a Redis server
	// deletes its Elements. All keys from Owners up to Elements are of this sort.
	Owners   = "\x00c"
	Elements = "\x00e"
	// elementsEnd is the first key after all elements.
	elementsEnd = "\x00f"
	// databases is where the keys of the Redis databases other than 0 begin. Escaped follows them.
	databases = "\x00\xe0"
	// Escaped are the Redis keys that anode would refuse. All ordinary keys follow them.
	Escaped = "\x00\xff"

	election = "\x00l"
	messages = "\x00p"

	// restored gets a new value with each write of owner keys. Redis servers then compare them with
	// the roots before they delete elements.
	restored = election + "\x00\x08clean-up" + "restored"

	// A root begins with rootMagic, a letter for its type, and its generation.
	rootMagic       = "\x00\xffA"
	generationBytes = 8
)

func isOwner(key string) bool { return Owners <= key && key < Elements }

// splitPart returns the generation in the key of an owner or an element, and what follows it. The
// generation of other keys is "".
func splitPart(key string) (generation, rest string) {
	const head = 4
	if len(key) < head || !isOwner(key) && key[:len(Elements)] != Elements {
		return "", ""
	}
	if at := head + int(key[2])<<8 + int(key[3]); at+generationBytes <= len(key) {
		return key[at : at+generationBytes], key[at+generationBytes:]
	}
	return "", ""
}

// generationOf returns the generation of a root, or "" for a string.
func generationOf(value []byte) string {
	const at, escapedString = len(rootMagic) + 1, 'v'
	if len(value) < at+generationBytes || !bytes.HasPrefix(value, []byte(rootMagic)) || value[at-1] == escapedString {
		return ""
	}
	return string(value[at : at+generationBytes])
}

// Omits reports whether dumps leave out a key, because it matters only to running Redis servers.
func Omits(key []byte) bool {
	return bytes.HasPrefix(key, []byte(election)) || bytes.HasPrefix(key, []byte(messages))
}
