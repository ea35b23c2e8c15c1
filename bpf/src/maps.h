/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The memory that user space and the programs share. Each replica has a slot, whose number is the
 * index of its state in every map. */
#pragma once

#include <linux/bpf.h>
#include <linux/types.h>
#include <bpf/bpf_helpers.h>

#include "frame.h"
#include "reasons.h"
#include "state.h"

#define MAX_SLOTS   256 /* replicas in one kernel */
#define MAX_MEMBERS 9   /* wire.MaxReplicas */

/* The number of records in each slot's log minus one. The number is a power of two. User space sets
 * it, and the size of the maps, before it loads the programs. */
volatile const __u32 log_mask = 1023;

/* Identifies the replica to which a packet belongs. Address and port are in network byte order. */
struct slot_key {
	__u32 addr;
	__u16 port;
	__u16 zero;
	__u32 shard;
};

struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(max_entries, MAX_SLOTS);
	__type(key, struct slot_key);
	__type(value, __u32);
} slots SEC(".maps");

/* An IPv6 address, as in the packet. */
struct addr6 {
	__u64 half[2];
};

/* Replicas with IPv6 addresses have a map of their own, so that IPv4 hashes no longer key. */
struct slot_key6 {
	struct addr6 addr;
	__u16 port;
	__u16 zero;
	__u32 shard;
};

struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(max_entries, MAX_SLOTS);
	__type(key, struct slot_key6);
	__type(value, __u32);
} slots6 SEC(".maps");

/* The keys for the frames of clients. */
struct client_keys {
	/* The key of frames in plaintext; zero for none. */
	__u64 client_key[2];
	/* Unless this is zero, only encrypted frames are handled. The key of each is derived from it,
	 * the frame's ticket and the bootstrap number. */
	__u64 note_master[2];
	__u64 bootstrap;
};

/* The mutable state of a slot. Fields with different writers are on different cache lines. */
struct control {
	/* The follower's state word, see state.h. Its op is the last one claimed. The programs
	 * raise it by one; user space fences and arms the slot, and claims ops of its own. */
	__u64 state;
	/* The time of the last acknowledgement, on the boot-time clock of the host, which no time
	 * namespace shifts. Written before the claim. */
	__u64 acked_at;
	/* The state word of the follower's proposals, which are numbered from 1 in each generation. */
	__u64 proposals;
	__u64 line0[5];

	/* User space has read every record up to this op: generation and op. */
	__u64 released;
	/* The same for proposals. */
	__u64 proposals_released;
	/* Until when the follower may acknowledge entries and record proposals, on the same clock;
	 * 0 is no limit. User space extends it as long as it runs. */
	__u64 until;
	__u64 line1[5];

	/* The leader's state word: fenced and generation. */
	__u64 lead;
	/* The last op that the leader has sent: generation and op. */
	__u64 lead_last;
	/* One of enum wake. */
	__u64 wake;
	__u64 line2[5];

	/* The highest op known to be chosen, and the last op that each member acknowledged:
	 * generation and op, relative to the configuration's base. */
	__u64 chosen;
	__u64 cells[MAX_MEMBERS];
	__u64 line3[6];

	/* The members' hardware addresses: six bytes in memory order, then a byte that is 1 if the
	 * address is known. */
	__u64 neighbours[MAX_MEMBERS];
	/* These and the following word change only while the follower is fenced. */
	struct client_keys keys;
	/* Whether user space can decrypt entries. */
	__u64 decrypts;
	__u64 line4[1];
};

_Static_assert(sizeof(struct control) == 7 * 64, "whole cache lines; other versions read it when it is pinned");

/* Which Accepted messages are passed up. The programs update the cells and the chosen op in every
 * mode. */
enum wake {
	WAKE_ON_CHOSEN, /* those that raise the chosen op */
	WAKE_NEVER,     /* none: user space is awake and reads the chosen op itself */
	WAKE_ALWAYS,
};

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, MAX_SLOTS);
	__uint(map_flags, BPF_F_MMAPABLE);
	__type(key, __u32);
	__type(value, struct control);
} controls SEC(".maps");

struct member {
	__u32 addr; /* IPv4, as in the packet */
	__u16 port; /* as in the packet */
	__u16 zero;
	__u32 incarnation;
};

/* The configuration of one generation. User space writes it while no program may use it, and does
 * not change it before the generation ends. A program that finds the generation unchanged after
 * reading has read a consistent configuration. */
struct config {
	__u64 cluster;
	__u64 view;
	__u64 base;   /* the op before the first one of the view's epoch; state words and cells count from it */
	__u64 key[2]; /* of SipHash; zero for none */
	__u32 shard;
	__u32 incarnation; /* our own */
	__u16 self;
	__u16 leader;
	__u16 members; /* n = 2f+1 */
	__u16 quorum;  /* f */
	__u8 hardware[6]; /* our own address */
	__u16 ipv6;       /* 1 if the members have IPv6 addresses, which are in the map hosts6 */
	struct member member[MAX_MEMBERS];
	__u32 index; /* of this configuration, in configs and in hosts6 */
};

/* A slot has four configurations: two for the follower, which alternate with its generations, and
 * two for the leader. */
#define CONFIGS_PER_SLOT 4
#define CONFIG_LEAD      2

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, MAX_SLOTS * CONFIGS_PER_SLOT);
	__uint(map_flags, BPF_F_MMAPABLE);
	__type(key, __u32);
	__type(value, struct config);
} configs SEC(".maps");

/* The IPv6 addresses of a configuration's members. User space writes them with the configuration.
 * They have a map of their own because configs is pinned: other versions read it after a crash, so
 * its layout is fixed. */
struct hosts {
	struct addr6 addr[MAX_MEMBERS];
};

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, MAX_SLOTS * CONFIGS_PER_SLOT);
	__uint(map_flags, BPF_F_MMAPABLE);
	__type(key, __u32);
	__type(value, struct hosts);
} hosts6 SEC(".maps");

/* The record of a claimed op, or of a proposal. The tag, generation and op, is published last and by
 * an atomic exchange, so a reader that finds it reads a complete record. */
struct record {
	__u64 tag;
	struct words words; /* the frame as it came */
};

/* The records of the log, and behind them those of the proposals, a quarter as many. Last come
 * the overflow records of large entries, OVERFLOW for each of a sixteenth as many ops. */
struct log {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, 1024 + 256 + 64 * OVERFLOW);
	__uint(map_flags, BPF_F_MMAPABLE);
	__type(key, __u32);
	__uint(value_size, sizeof(struct record));
};

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY_OF_MAPS);
	__uint(max_entries, MAX_SLOTS);
	__type(key, __u32);
	__array(values, struct log);
} logs SEC(".maps");

/* A bit for each cell: whether a recorded proposal has it. */
#define CELL_WORDS 256

struct taken {
	__u64 bits[CELL_WORDS];
};

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, MAX_SLOTS);
	__uint(map_flags, BPF_F_MMAPABLE);
	__type(key, __u32);
	__type(value, struct taken);
} taken_cells SEC(".maps");

/* The limits, exported to user space. */
enum limit {
	LIMIT_SLOTS = MAX_SLOTS,
	LIMIT_MEMBERS = MAX_MEMBERS,
	LIMIT_BODY = MAX_BODY,
	LIMIT_ENTRY = MAX_ENTRY,
	LIMIT_OVERFLOW = OVERFLOW,
	LIMIT_OP_BITS = OP_BITS,
	LIMIT_GENERATION_BITS = GENERATION_BITS,
};

/* Nothing reads this variable. It puts the enums into the type information of the object, from
 * which the Go types are generated. */
volatile const struct vocabulary {
	enum kind kind;
	enum wake wake;
	enum reason reason;
	enum limit limit;
} vocabulary;

struct counters {
	__u64 n[REASONS];
};

/* The row after the last slot counts the packets that belong to no slot. */
#define ELSEWHERE MAX_SLOTS

struct {
	__uint(type, BPF_MAP_TYPE_PERCPU_ARRAY);
	__uint(max_entries, MAX_SLOTS + 1);
	__type(key, __u32);
	__type(value, struct counters);
} counts SEC(".maps");

static __always_inline void count(__u32 slot, enum reason reason)
{
	struct counters *row = bpf_map_lookup_elem(&counts, &slot);
	__u32 index = reason;

	if (row && index < REASONS)
		__sync_fetch_and_add(&row->n[index], 1);
}

static __always_inline struct config *config_of(__u32 slot, __u32 half, __u64 generation)
{
	__u32 index = slot * CONFIGS_PER_SLOT + half + (generation & 1);

	return bpf_map_lookup_elem(&configs, &index);
}

static __always_inline struct hosts *hosts_of(const struct config *c)
{
	__u32 index = c->index;

	return bpf_map_lookup_elem(&hosts6, &index);
}
