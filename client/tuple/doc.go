// Package tuple makes keys from parts, so that the keys sort by their parts.
//
//	key := tuple.Pack("order", "ann", 42) // "/order,/ann,+b42,"
//	ofAnn := client.ScanOptions{Prefix: tuple.Pack("order", "ann")}
//
// Keys sort by their first part, then by the second, and so on. A key with fewer parts is a prefix
// of exactly those keys that begin with the same parts, so the scan above finds nothing of "anna".
// Parts of different types never collide. Two packed keys can be concatenated.
//
// A key consists of ASCII letters, digits and the characters "%+,-./:@_~". So it can be printed,
// and pasted into a shell without quotes. It has no braces, so no part forms a hash tag. To give
// keys a tag, put it in front of them, and cut it off before [Unpack]:
//
//	key := "{acme}" + tuple.Pack("order", "ann", 42)
//
// # Format
//
// The format will not change. Each part is a mark of its type, its text, and a comma.
//
//	string      /ann@example.com,                  by its bytes
//	integer     +b42,                              by its value, whatever its size or sign
//	time        @d2026-03-01T12:30:00.25,          by its instant, in UTC
//	bytes       :00ff,                             by its bytes, in hex
//
// An integer and a year begin with a letter for their number of digits, from "a" upwards. If they
// are negative, the letter counts from "Z" downwards, and each digit d is replaced by 9 - d.
//
// In a string, letters, digits and "-./:@_" stand for themselves. A byte above "z" is "~" and two
// hex digits. Any other byte is the next higher of those characters, "%" and two hex digits. For
// example, a space is "-%20".
package tuple
