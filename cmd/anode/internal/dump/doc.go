// Package dump writes and restores dumps. A dump has all keys and values of a cluster at one point
// in time.
//
// A file is a sequence of frames:
//
//	length  4 bytes, little-endian: length of the body
//	kind    1 byte: head, block, block with expiries, or end
//	body    MessagePack
//	sum     4 bytes, little-endian: CRC-32C of the frame up to here
//
// The head comes first. Blocks have the pairs, in ascending order of their keys. The end comes
// last, with the number of pairs and the SHA-256 of everything before it. So a reader detects
// incomplete and damaged files. The checksums do not protect against somebody who changes a file on
// purpose.
package dump
