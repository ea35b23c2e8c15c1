/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The memory for the reads that a leader's kernel answers. Package internal/wire/readcache writes
 * the table, and describes it. None of these maps is pinned. */
#pragma once

#include "maps.h"

#define LINE_WORDS       8
#define LINES_PER_BUCKET 8
#define POSITION_BITS    48 /* of a way of the index; the upper bits of a place are above them */

/* The number of lines in the ring minus one. The number is a power of two. User space sets it, and
 * the size of the maps, before it loads the programs. */
volatile const __u32 ring_mask = 31;

/* A part of an entry in the ring, or a bucket of the index. */
struct line {
	__u64 w[LINE_WORDS];
};

#define ENTRY_HEAD_WORDS 4
#define ENTRY_LINES      ((ENTRY_HEAD_WORDS + SEALED_WORDS + LINE_WORDS - 1) / LINE_WORDS)

union entry {
	struct {
		__u64 tag;
		__u64 generation;
		__u64 credential;
		__u64 words; /* of the sealed answer */
		__u64 sealed[SEALED_WORDS];
	};
	struct line line[ENTRY_LINES];
};

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, 32);
	__uint(map_flags, BPF_F_MMAPABLE);
	__type(key, __u32);
	__type(value, struct line);
} read_ring SEC(".maps");

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, 32 / LINES_PER_BUCKET);
	__uint(map_flags, BPF_F_MMAPABLE);
	__type(key, __u32);
	__type(value, struct line);
} read_index SEC(".maps");

struct table_header {
	__u64 end;    /* the position of the next entry; a writer raises it before it changes the ring */
	__u64 key[2]; /* decides the place of each tag in the index */
};

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, 1);
	__uint(map_flags, BPF_F_MMAPABLE);
	__type(key, __u32);
	__type(value, struct table_header);
} read_header SEC(".maps");

/* What a slot needs to answer reads. */
struct reader {
	/* The generation whose entries count; 0 for none. No generation is used twice. */
	__u64 generation;
	/* The deadline for all answers, and for those to clients that do not ask the followers, on the
	 * boot-time clock of the host. */
	__u64 until;
	__u64 lease;
	__u64 wall_ahead; /* by how much the wall clocks of the shard are ahead of that clock */
	__u64 proof_step; /* see wire.AddressProofs */

	/* The rest changes only while the generation is 0. */
	__u64 proof_key[2];
	struct client_keys keys;
	__u64 limit; /* the largest datagram that the interface sends */
	struct config config; /* without members */
};

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, MAX_SLOTS);
	__uint(map_flags, BPF_F_MMAPABLE);
	__type(key, __u32);
	__type(value, struct reader);
} readers SEC(".maps");
