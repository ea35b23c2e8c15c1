// Package readcache lets the kernel of a leader answer reads of one key. The leader's process
// prepares and encrypts the answers, and the kernel program only hands them out. So the program
// parses no request, checks no permission and decrypts nothing.
//
// A [Table] is the memory that the processes of a node share with the program. A [Cache] is one
// leader's part of it. Its entries belong to a generation, which has random keys of its own. The
// leader sends them to a client as an [Offer], in an ordinary answer. The client then sends its
// reads with a readable [Head], by which the program finds an entry.
//
//	request  header | nonce 8 | tag 8 | limit 4 | flags 4 | the body of a read
//	answer   header | nonce 8 | salt 8 | sealed answer
//	sealed   counter 8 | ciphertext | GCM tag 16
//
// Package seal adds the ticket and the MAC, and masks the tag and the sealed answer.
// docs/design/read-cache.md has the rules for what a leader may add.
package readcache
