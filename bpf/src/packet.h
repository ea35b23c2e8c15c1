/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Parsing of packets, for all hooks. The programs copy a packet into per-CPU memory first, so they
 * store what they have checked, even if the sender can still write to the packet. */
#pragma once

#include <linux/bpf.h>
#include <linux/if_ether.h>
#include <linux/in.h>
#include <linux/in6.h>
#include <linux/ip.h>
#include <linux/udp.h>
#include <bpf/bpf_endian.h>
#include <bpf/bpf_helpers.h>

#include "frame.h"
#include "maps.h"
#include "reasons.h"
#include "table.h"

enum hook {
	HOOK_XDP,
	HOOK_TC,
};

/* The header of IPv6, with addresses that are compared in two steps. */
struct ip6 {
	__be32 flow; /* version, traffic class and flow label */
	__be16 payload_len;
	__u8 next;
	__u8 hop_limit;
	struct addr6 saddr;
	struct addr6 daddr;
};

/* The headers of a packet. Those of both families end at the same place, so that UDP and the frame
 * have one place, which is aligned. */
struct packet {
	__u16 more; /* by how many bytes the headers are longer than those of IPv4: 0 or IPV6_MORE */
	struct ethhdr eth6;
	union {
		struct ip6 ip6;
		struct {
			__u8 gap[6];
			struct ethhdr eth;
			struct iphdr ip;
		};
	};
	struct udphdr udp;
	struct frame frame;
};

/* Offsets in a packet with IPv4. */
#define UDP_OFFSET   (ETH_HLEN + sizeof(struct iphdr))
#define FRAME_OFFSET (UDP_OFFSET + sizeof(struct udphdr))
#define HEADERS      (FRAME_OFFSET + FRAME_BYTES)

#define IPV6_MORE (sizeof(struct ip6) - sizeof(struct iphdr))

_Static_assert(IPV6_MORE == 20, "the header of IPv6 has 40 bytes");
_Static_assert(sizeof(struct packet) - offsetof(struct packet, eth) == HEADERS, "no hole with IPv4");
_Static_assert(sizeof(struct packet) - offsetof(struct packet, eth6) == HEADERS + IPV6_MORE, "no hole with IPv6");

/* Returns what is to be added to an offset for this packet; it is not 0 with IPv6. The verifier does
 * not know a value that is read from a map, so it checks what both families share only once. */
static __always_inline __u32 more(const struct packet *p)
{
	return READ_ONCE(p->more);
}

/* The body of the largest piece. A GSO batch has at least two of equal size. */
#define MAX_PIECE ((FRAME_BYTES + MAX_ENTRY) / 2)

/* The incoming packet and the reply, of which only a Noted and a CachedReply have a body. The reply
 * comes first, because siphash() takes a pointer to a struct parts, and so many bytes must follow the
 * frame of the reply, too. */
struct scratch {
	struct packet out;
	union {
		struct {
			struct noted noted;
			struct ticket noted_ticket;
		};
		struct cached_reply cached;
	};
	struct packet in;
	union {
		__u8 body[sizeof(struct parts) - FRAME_BYTES];
		struct {
			struct proposal proposal;
			struct ticket ticket;
		};
		struct {
			struct read_head head;
			struct ticket head_ticket;
		};
		/* The verifier adds the largest offset of a piece to the largest size. */
		__u8 for_pieces[MAX_ENTRY + MAX_PIECE];
	};
	/* See gso_batch.h. */
	struct frame first_piece, piece;
	__u64 joined;
	/* See read.h. */
	union entry entry;
	__u64 barrier;
};

_Static_assert(offsetof(struct scratch, noted) == sizeof(struct packet), "no hole in front of the reply's body");
_Static_assert(offsetof(struct scratch, body) == offsetof(struct scratch, in) + sizeof(struct packet),
	       "no hole in front of the body");

/* One scratch per CPU suffices: the programs run with softirqs disabled, so none can interrupt
 * another on the same CPU. */
struct {
	__uint(type, BPF_MAP_TYPE_PERCPU_ARRAY);
	__uint(max_entries, 1);
	__type(key, __u32);
	__type(value, struct scratch);
} scratches SEC(".maps");

static __always_inline struct scratch *scratch(void)
{
	__u32 zero = 0;

	return bpf_map_lookup_elem(&scratches, &zero);
}

static __always_inline struct words *frame_words(struct packet *p)
{
	return (struct words *)&p->frame;
}

static __always_inline struct parts *frame_parts(struct packet *p)
{
	return (struct parts *)&p->frame;
}

static __always_inline long load(void *ctx, enum hook hook, __u32 offset, void *to, __u32 length)
{
	if (hook == HOOK_XDP)
		return bpf_xdp_load_bytes(ctx, offset, to, length);
	return bpf_skb_load_bytes(ctx, offset, to, length);
}

/* Reads the headers of a packet with IPv6, whose beginning has been read as if it had IPv4. */
static __always_inline enum reason read_headers6(void *ctx, enum hook hook, __u32 length, struct packet *p)
{
	const __u8 *ip = (const __u8 *)p + offsetof(struct packet, ip);
	__u8 next = ip[offsetof(struct ip6, next)];

	if (ip[0] >> 4 != 6)
		return REASON_FOREIGN;
	if (next != IPPROTO_UDP) {
		/* An extension header begins with the number of the header that follows it. */
		if (ip[sizeof(struct ip6)] != IPPROTO_UDP)
			return REASON_FOREIGN;
		if (next == IPPROTO_HOPOPTS || next == IPPROTO_ROUTING || next == IPPROTO_DSTOPTS)
			return REASON_OPTIONS;
		return next == IPPROTO_FRAGMENT ? REASON_FRAGMENT : REASON_FOREIGN;
	}
	if (length < HEADERS + IPV6_MORE)
		return REASON_FOREIGN;
	if (load(ctx, hook, 0, &p->eth6, HEADERS + IPV6_MORE))
		return REASON_UNREADABLE;
	p->more = IPV6_MORE;
	/* IPv6 allows no datagram without a checksum, and the network stack drops it. */
	if (p->ip6.next != IPPROTO_UDP || !p->udp.check || p->frame.magic != FRAME_MAGIC)
		return REASON_FOREIGN;
	return REASON_NONE;
}

/* Reads the headers. A packet that passes has an IP header without options or extensions, a UDP
 * header and a frame header. Its length fields are not checked yet. */
static __always_inline enum reason read_headers(void *ctx, enum hook hook, __u32 length, struct packet *p)
{
	if (length < HEADERS)
		return REASON_FOREIGN;
	if (load(ctx, hook, 0, &p->eth, HEADERS))
		return REASON_UNREADABLE;
	if (p->eth.h_proto == bpf_htons(ETH_P_IPV6))
		return read_headers6(ctx, hook, length, p);
	if (p->eth.h_proto != bpf_htons(ETH_P_IP) || p->ip.version != 4 || p->ip.protocol != IPPROTO_UDP)
		return REASON_FOREIGN;
	if (p->ip.ihl != 5)
		return REASON_OPTIONS;
	if (p->ip.frag_off & bpf_htons(0x3fff)) /* more fragments, or not the first */
		return REASON_FRAGMENT;
	if (p->frame.magic != FRAME_MAGIC)
		return REASON_FOREIGN;
	p->more = 0;
	return REASON_NONE;
}

/* The two ends of a packet. */
enum end {
	SOURCE,
	DESTINATION,
};

static __always_inline __be32 addr_at(const struct packet *p, enum end end)
{
	return end == SOURCE ? p->ip.saddr : p->ip.daddr;
}

static __always_inline const struct addr6 *addr6_at(const struct packet *p, enum end end)
{
	return end == SOURCE ? &p->ip6.saddr : &p->ip6.daddr;
}

static __always_inline __be16 port_at(const struct packet *p, enum end end)
{
	return end == SOURCE ? p->udp.source : p->udp.dest;
}

/* Finds the slot for the packet's shard, and the address and port at one of its ends. */
static __always_inline enum reason find_slot(const struct packet *p, enum end end, __u32 *slot)
{
	__u32 *found;

	if (more(p)) {
		struct slot_key6 key = { .addr = *addr6_at(p, end), .port = port_at(p, end), .shard = p->frame.shard };

		found = bpf_map_lookup_elem(&slots6, &key);
	} else {
		struct slot_key key = { .addr = addr_at(p, end), .port = port_at(p, end), .shard = p->frame.shard };

		found = bpf_map_lookup_elem(&slots, &key);
	}
	if (!found || *found >= MAX_SLOTS)
		return REASON_NO_SLOT;
	*slot = *found;
	return REASON_NONE;
}

/* Reports whether the IP header, the UDP header and the packet's length agree on a payload. */
static __always_inline int has_payload(const struct packet *p, __u32 length, __u64 payload)
{
	__u32 datagram = length - UDP_OFFSET - more(p);

	if (more(p) ? bpf_ntohs(p->ip6.payload_len) != datagram : bpf_ntohs(p->ip.tot_len) != length - ETH_HLEN)
		return 0;
	return bpf_ntohs(p->udp.len) == datagram && payload == datagram - sizeof(p->udp);
}

/* Checks that the payload is exactly one frame. */
static __always_inline enum reason check_lengths(const struct packet *p, __u32 length)
{
	return has_payload(p, length, (__u64)FRAME_BYTES + p->frame.length) ? REASON_NONE : REASON_LENGTH;
}

/* A frame is malformed only if wire.Parse refuses it, too. */
static __always_inline enum reason check_form(const struct frame *f)
{
	__u16 handled = 0, valid = FLAG_BROADCAST | FLAG_HASHED | FLAG_ENCRYPTED;

	if (f->kind == KIND_ACCEPT)
		handled = FLAG_SILENT | FLAG_ENCRYPTED;
	else if (f->kind == KIND_PROPOSE || f->kind == KIND_CONFIRM || f->kind == KIND_CACHED_READ)
		handled = FLAG_ENCRYPTED;
	if (f->version != FRAME_VERSION || f->reserved != 0 || f->flags & ~(handled | valid))
		return REASON_MALFORMED;
	if (f->flags & ~handled)
		return REASON_OTHER_KIND;
	return REASON_NONE;
}
