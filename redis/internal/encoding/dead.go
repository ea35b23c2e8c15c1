package encoding

import "encoding/binary"

// Dead returns the key that asks the clean-up to delete the elements between two suffixes, which
// have less than 256 bytes. It continues the owner key, so that one scan finds both kinds.
func (id ID) Dead(start, end string) string {
	return id.Owner() + string([]byte{byte(len(start))}) + start + end
}

// ParseDead is the inverse of [ID.Dead]. It reports false for an owner key.
func ParseDead(key string) (id ID, start, end string, ok bool) {
	if len(key) < headBytes {
		return ID{}, "", "", false
	}
	n := headBytes + int(binary.BigEndian.Uint16([]byte(key[2:headBytes]))) + 8
	if len(key) <= n || len(key) <= n+1+int(key[n]) {
		return ID{}, "", "", false
	}
	id, ok = ParseOwner(key[:n])
	bounds := key[n+1:]
	return id, bounds[:key[n]], bounds[key[n]:], ok
}
