// Package seal derives the keys of logins, and encrypts and decrypts frames.
//
// Nodes derive all keys from the key file and from what a frame shows, so they store nothing about
// a login. HKDF uses SHA-256, and Derive is [wire.Key.Derive].
//
//	master     = HKDF(replica key, client key)       one for each pair of accepted keys
//	ticket     = credential ID, 47 random bits, a bit 1, 16 bits that identify the master
//	login key  = HKDF(master, ticket)
//	ticket key = Derive(HKDF(master, "notes"), ticket)
//	note key   = Derive(ticket key, bootstrap number)                 SipHash, for the kernel
//	hash key   = Derive(ticket key, "hashes")                        for hashes of proposals
//	cell key   = HKDF(master, "cells")
//	node key   = HKDF(replica key)
//	frame key  = HKDF(login key or node key, direction, kind of port, bootstrap number, salt)
//
// A frame with [wire.FlagEncrypted] has one of these forms:
//
//	between nodes        header |                    salt 12 | counter 4 | ciphertext | tag 16
//	from and to clients  header |        ticket 16 | salt 12 | counter 4 | ciphertext | tag 16
//	Propose              header | head | ticket 16 | salt 12 | counter 4 | ciphertext | tag 16
//	CachedRead           the same
//	Noted, handshakes    header | body | ticket 16
//	Confirm, Confirmed   the same
//	CachedReply          the same
//
// The cipher is AES-256-GCM. Its nonce is the 12 bytes before the ciphertext. Everything before the
// ciphertext is associated data, with the MAC field and the broadcast flag zero.
//
// Kernel programs cannot decrypt, so what they handle also has a SipHash MAC of the encrypted
// frame: an Accept under the replica key, and a Propose or a CachedRead under the note key. The
// last form has only such a MAC, under the note key. Other frames of more than 8 KiB have a keyed
// digest in the MAC field, for [wire.SameContent]. Frames without a body between nodes are never
// encrypted.
//
// A sending key that has left the cache is never made again, or a nonce would return. A key is
// cached only after a valid tag, or garbage could displace others. Only keys that are set give a
// master, because anybody would know that of unset ones. While keys change, up to 3 tickets in
// 65,536 select the wrong master at a node.
package seal
