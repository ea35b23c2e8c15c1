/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Parsing of packets, for all hooks. The programs copy a packet into per-CPU memory first, so they
 * store what they have checked, even if the sender can still write to the packet. */
#pragma once

#include <linux/bpf.h>
#include <linux/if_ether.h>
#include <linux/in.h>
#include <linux/ip.h>
#include <linux/udp.h>
#include <bpf/bpf_endian.h>
#include <bpf/bpf_helpers.h>

#include "frame.h"
#include "maps.h"
#include "reasons.h"

enum hook {
	HOOK_XDP,
	HOOK_TC,
};

/* The headers of a packet. The gap aligns the frame and its fields. */
struct packet {
	__u8 gap[6];
	struct ethhdr eth;
	struct iphdr ip;
	struct udphdr udp;
	struct frame frame;
};

#define HEADERS    (sizeof(struct packet) - 6)
#define UDP_OFFSET (ETH_HLEN + sizeof(struct iphdr))
#define FRAME_OFFSET (UDP_OFFSET + sizeof(struct udphdr))

_Static_assert(offsetof(struct packet, ip) == 20, "no hole behind Ethernet");
_Static_assert(offsetof(struct packet, udp) == 40, "no hole behind IP");
_Static_assert(offsetof(struct packet, frame) == 48, "no hole behind UDP");
_Static_assert(HEADERS == 106, "no hole in front of the body");

/* The incoming packet and the reply, of which only a Noted has a body. The reply comes first, because
 * siphash() takes a pointer to a struct parts, and so many bytes must follow the frame of the
 * reply, too. */
struct scratch {
	struct packet out;
	struct noted noted;
	struct packet in;
	union {
		__u8 body[sizeof(struct parts) - FRAME_BYTES];
		struct proposal proposal;
	};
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

/* Reads the headers. A packet that passes has an IP header of 20 bytes, a UDP header and a frame
 * header. Its length fields are not checked yet. */
static __always_inline enum reason read_headers(void *ctx, enum hook hook, __u32 length, struct packet *p)
{
	if (length < HEADERS)
		return REASON_FOREIGN;
	if (load(ctx, hook, 0, &p->eth, HEADERS))
		return REASON_UNREADABLE;
	if (p->eth.h_proto != bpf_htons(ETH_P_IP) || p->ip.version != 4 || p->ip.protocol != IPPROTO_UDP)
		return REASON_FOREIGN;
	if (p->ip.ihl != 5)
		return REASON_OPTIONS;
	if (p->ip.frag_off & bpf_htons(0x3fff)) /* more fragments, or not the first */
		return REASON_FRAGMENT;
	if (p->frame.magic != FRAME_MAGIC)
		return REASON_FOREIGN;
	return REASON_NONE;
}

/* Finds the slot for an address, a port and a group. */
static __always_inline enum reason find_slot(__be32 addr, __be16 port, __u32 group, __u32 *slot)
{
	struct slot_key key = { .addr = addr, .port = port, .group = group };
	__u32 *found = bpf_map_lookup_elem(&slots, &key);

	if (!found || *found >= MAX_SLOTS)
		return REASON_NO_SLOT;
	*slot = *found;
	return REASON_NONE;
}

/* Checks that the lengths in the IP, UDP and frame headers match the length of the packet. */
static __always_inline enum reason check_lengths(const struct packet *p, __u32 length)
{
	__u32 datagram = length - UDP_OFFSET;

	if (bpf_ntohs(p->ip.tot_len) != length - ETH_HLEN || bpf_ntohs(p->udp.len) != datagram)
		return REASON_LENGTH;
	if (p->frame.length != length - HEADERS)
		return REASON_LENGTH;
	return REASON_NONE;
}

static __always_inline enum reason check_form(const struct frame *f)
{
	if (f->version != FRAME_VERSION || f->flags != 0 || f->reserved != 0)
		return REASON_MALFORMED;
	return REASON_NONE;
}
