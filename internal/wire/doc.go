// Package wire defines the encoding of all messages between processes, and the size of quorums.
//
// A datagram holds one or more frames. A frame is a fixed header of [HeaderSize] bytes followed by
// a body. The header is little-endian and naturally aligned, so that the kernel programs can read
// it as a C struct. Bodies are MessagePack and opaque to the kernel.
//
//	 0         4    5    6      8           16       20       24
//	 | magic   |ver |kind|flags | cluster   | shard  | length |
//	24          32          40          48      50      52       56          64
//	 | view     | op        | chosen    |sender| zero | incarn. | mac       | body ...
//
// The header has the fields that the kernel programs need, and the body those that only the
// protocol core needs. The type of a body is defined in the package that uses it, and is registered
// for its [Kind] with [Define].
//
// The last field of the header is a SipHash-2-4 MAC of header and body ([Key.Seal], [Key.Verify]).
// Large frames can have a faster one ([Key.SealHashed]).
// Replicas and clients use different keys, so a client cannot send messages as a replica.
package wire
