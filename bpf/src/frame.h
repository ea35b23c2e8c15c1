/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The frame header of package internal/wire: 64 bytes, little-endian, naturally aligned. A test in
 * Go encodes a frame and reads it through this struct. */
#pragma once

#include <linux/types.h>
#include <stddef.h>

#define FRAME_MAGIC   0x646f6e61 /* "anod" read as bytes */
#define FRAME_VERSION 2
#define FRAME_BYTES   64

/* The largest body that one record holds. An MTU of 1500 leaves room for 1408 bytes with IPv4, and
 * for 1388 with IPv6. */
#define MAX_BODY 1400

/* The largest body of an entry that the programs store. It fills the largest datagram that nodes
 * send by default. What exceeds one record continues in up to OVERFLOW further ones. */
#define MAX_ENTRY 16320
#define OVERFLOW  11

/* The message kinds that the programs handle; wire.Kind lists all. */
enum kind {
	KIND_ACCEPT = 1,
	KIND_ACCEPTED = 2,
	KIND_READ_INDEX_PROBE = 20,
	KIND_READ_INDEX_REPLY = 21,
	KIND_PIECE = 28,
	KIND_PROPOSE = 76,
	KIND_CONFIRM = 82,
	KIND_CACHED_READ = 83,
	KIND_NOTED = 106,
	KIND_CONFIRMED = 112,
	KIND_CACHED_REPLY = 113,
};

#define CLIENT_SENDER 0xffff /* the sender in the frames of clients */

#define FLAG_BROADCAST 1
#define FLAG_HASHED    2 /* the MAC covers a hash of the body; only in plaintext, and above MAX_ENTRY */
#define FLAG_SILENT    4 /* in an Accept: the acknowledgement of a later entry covers this one */
#define FLAG_ENCRYPTED 8 /* the body is encrypted, and the MAC covers the ciphertext */

/* In the second word of a key, it says that the first one is a label; as in wire/mac.go. */
#define LABEL_MARK 0x6c6562616c0df09dULL

struct frame {
	__u32 magic;
	__u8 version;
	__u8 kind;
	__u16 flags;
	__u64 cluster;
	__u32 shard;
	__u32 length; /* of the body */
	__u64 view;
	__u64 op;
	__u64 chosen;
	__u16 sender;
	__u16 reserved;
	__u32 incarnation;
	__u64 mac;
};

_Static_assert(sizeof(struct frame) == FRAME_BYTES, "the header is 64 bytes");
_Static_assert(offsetof(struct frame, version) == 4, "as in wire/header.go");
_Static_assert(offsetof(struct frame, kind) == 5, "as in wire/header.go");
_Static_assert(offsetof(struct frame, flags) == 6, "as in wire/header.go");
_Static_assert(offsetof(struct frame, cluster) == 8, "as in wire/header.go");
_Static_assert(offsetof(struct frame, shard) == 16, "as in wire/header.go");
_Static_assert(offsetof(struct frame, length) == 20, "as in wire/header.go");
_Static_assert(offsetof(struct frame, view) == 24, "as in wire/header.go");
_Static_assert(offsetof(struct frame, op) == 32, "as in wire/header.go");
_Static_assert(offsetof(struct frame, chosen) == 40, "as in wire/header.go");
_Static_assert(offsetof(struct frame, sender) == 48, "as in wire/header.go");
_Static_assert(offsetof(struct frame, reserved) == 50, "as in wire/header.go");
_Static_assert(offsetof(struct frame, incarnation) == 52, "as in wire/header.go");
_Static_assert(offsetof(struct frame, mac) == 56, "as in wire/header.go");

/* The bodies of a Propose and of a Noted, as in wire/proposal.go. The command of the transaction
 * follows the head of the Propose. */
#define CELLS 8 /* hashes of the transaction's ID and keys */

struct proposal_id {
	__u64 client;
	__u64 seq;
	__u64 hash;
};

struct proposal {
	struct proposal_id id;
	__u16 cells[CELLS];
};

struct noted {
	struct proposal_id id;
	__u64 view;
	__u64 incarnation;
};

/* With FLAG_ENCRYPTED a ticket follows the head of a Propose, and the body of a Noted. Package
 * internal/wire/seal has the layout. */
struct ticket {
	__u64 credential;
	__u64 random;
};

#define CLIENT_OVERHEAD 48 /* what encryption adds to a Propose: ticket, salt, counter and tag */

_Static_assert(sizeof(struct proposal) == 40 && sizeof(struct noted) == 40, "as in wire/proposal.go");

/* The head of a CachedRead, as in package internal/wire/readcache. With FLAG_ENCRYPTED a ticket
 * follows it. */
struct read_head {
	__u64 nonce;
	__u64 tag;
	__u32 limit; /* the largest datagram that reaches the client */
	__u32 flags;
};

#define READ_ASKS    1   /* a flag: the client asks the followers */
#define SEALED_WORDS 163 /* of the largest sealed answer */

/* The body of a CachedReply. With FLAG_ENCRYPTED a ticket follows the sealed answer. */
struct cached_reply {
	__u64 nonce;
	__u64 salt;
	__u64 rest[SEALED_WORDS + sizeof(struct ticket) / 8];
};

/* A frame that fills a record, in bytes and in the 64-bit words by which it is hashed and
 * copied. */
#define ENTRY_BYTES (FRAME_BYTES + MAX_BODY)
#define ENTRY_WORDS (ENTRY_BYTES / 8)

struct words {
	__u64 w[ENTRY_WORDS];
};

_Static_assert(sizeof(struct words) == ENTRY_BYTES, "a whole number of words");

/* A frame of any size, in parts that fit into records. */
struct parts {
	struct words part[1 + OVERFLOW];
};

_Static_assert(sizeof(struct parts) >= FRAME_BYTES + MAX_ENTRY, "the largest entry fits");
