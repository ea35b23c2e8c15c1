/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Broadcast. User space sends one Accept with the broadcast flag, and the program sends one copy to
 * every other member. It clears the flag before it makes the first copy; the MAC was computed with
 * the flag clear. A GSO batch is copied whole, before the device cuts it. */
#pragma once

#include <linux/pkt_cls.h>

#include "answer.h"
#include "identity.h"
#include "packet.h"
#include "state.h"
#include "gso_batch.h"

/* A copy passes this hook again. This value of tc_index marks it. The field stays with the packet
 * inside this machine, is 0 in a new packet, and has no effect unless a traffic control filter uses
 * it. */
#define COPY 0xa0de

#define IP_CHECK  (ETH_HLEN + offsetof(struct iphdr, check))
#define IP_DADDR  (ETH_HLEN + offsetof(struct iphdr, daddr))
#define UDP_DEST  (UDP_OFFSET + offsetof(struct udphdr, dest))
#define UDP_CHECK (UDP_OFFSET + offsetof(struct udphdr, check))
#define FLAGS     (FRAME_OFFSET + offsetof(struct frame, flags))
#define IP6_DADDR (ETH_HLEN + offsetof(struct ip6, daddr))

/* The packet's current destination. Checksums are updated by the difference between two
 * destinations. */
struct heading {
	struct addr6 addr6;
	__be32 addr;
	__be16 port;
	__u16 more; /* as in struct packet */
	/* The checksum field of a GSO batch has only the sum of the pseudo header, until it is cut.
	 * Without checksum offload, bpf_l4_csum_replace() takes it for a complete checksum and spoils
	 * it. So the sum is kept here, and stored last. */
	__u16 gso_batch, pseudo;
};

/* The frame begins at an offset in the payload. */
static __always_inline long clear_flag(struct __sk_buff *skb, const struct heading *h, __u32 offset, __u16 flags)
{
	__u16 rest = flags & ~FLAG_BROADCAST;

	skb->tc_index = COPY;
	if (bpf_skb_store_bytes(skb, FLAGS + h->more + offset, &rest, sizeof(rest), 0))
		return -1;
	return bpf_l4_csum_replace(skb, UDP_CHECK + h->more, flags, rest, BPF_F_MARK_MANGLED_0 | sizeof(rest));
}

static __always_inline long set_addr(struct __sk_buff *skb, struct heading *h, __be32 addr)
{
	if (bpf_l3_csum_replace(skb, IP_CHECK, h->addr, addr, sizeof(addr)) ||
	    bpf_l4_csum_replace(skb, UDP_CHECK, h->addr, addr, BPF_F_PSEUDO_HDR | BPF_F_MARK_MANGLED_0 | sizeof(addr)))
		return -1;
	h->pseudo = fold((__u64)h->pseudo + (__u32)~h->addr + addr);
	h->addr = addr;
	return bpf_skb_store_bytes(skb, IP_DADDR, &addr, sizeof(addr), 0);
}

static __always_inline long set_addr6(struct __sk_buff *skb, struct heading *h, struct addr6 addr)
{
	__u32 difference = bpf_csum_diff((__be32 *)&h->addr6, sizeof(addr), (__be32 *)&addr, sizeof(addr), 0);

	if (bpf_l4_csum_replace(skb, UDP_CHECK + IPV6_MORE, 0, difference, BPF_F_PSEUDO_HDR | BPF_F_MARK_MANGLED_0))
		return -1;
	h->pseudo = fold((__u64)h->pseudo + difference);
	h->addr6 = addr;
	return bpf_skb_store_bytes(skb, IP6_DADDR, &addr, sizeof(addr), 0);
}

/* Addresses the packet to a member. i must be below MAX_MEMBERS. */
static __always_inline long head_for(struct __sk_buff *skb, struct heading *h, const struct config *c, __u64 i,
				     __u64 hardware)
{
	__be16 port;

	i = bounded(i);
	port = c->member[i].port;
	if (h->more) {
		struct hosts *hosts = hosts_of(c);

		if (!hosts || set_addr6(skb, h, hosts->addr[i]))
			return -1;
	} else if (set_addr(skb, h, c->member[i].addr)) {
		return -1;
	}
	if (bpf_l4_csum_replace(skb, UDP_CHECK + h->more, h->port, port, BPF_F_MARK_MANGLED_0 | sizeof(port)))
		return -1;
	h->port = port;
	if (h->gso_batch && bpf_skb_store_bytes(skb, UDP_CHECK + h->more, &h->pseudo, sizeof(h->pseudo), 0))
		return -1;
	if (bpf_skb_store_bytes(skb, 0, &hardware, ETH_ALEN, 0))
		return -1;
	return bpf_skb_store_bytes(skb, UDP_DEST + h->more, &port, sizeof(port), 0);
}

/* Checks that this replica sent the frame, in the view that it leads. */
static __always_inline enum reason check_own(const struct packet *p, const struct config *c)
{
	const struct frame *f = &p->frame;
	__u32 self = c->self;

	if (self >= MAX_MEMBERS || f->sender != self)
		return REASON_WRONG_SENDER;
	if (!is_member(p, SOURCE, c, self))
		return REASON_WRONG_SOURCE;
	if (f->cluster != c->cluster)
		return REASON_WRONG_CLUSTER;
	if (f->view != c->view)
		return REASON_WRONG_VIEW;
	return f->kind == KIND_ACCEPT ? REASON_NONE : REASON_OTHER_KIND;
}

/* Sends a copy to every member except spare, which receives the original packet. */
static __always_inline void copy_to_members(struct __sk_buff *skb, struct heading *h, struct control *control,
					    const struct config *c, __u32 slot, __u32 spare)
{
	for (__u32 i = 0; i < MAX_MEMBERS; i++) {
		__u64 hardware = READ_ONCE(control->neighbours[i]);

		if (i >= c->members || i == c->self || i == spare)
			continue;
		if (!(hardware >> 48))
			count(slot, REASON_NO_NEIGHBOUR);
		else if (head_for(skb, h, c, i, hardware) || bpf_clone_redirect(skb, skb->ifindex, 0))
			count(slot, REASON_CLONE_FAILED);
		else
			count(slot, REASON_CLONED);
	}
}

/* Returns the member that receives the original packet: the last one whose hardware address is
 * known. */
static __always_inline __u32 last_known(struct control *control, const struct config *c)
{
	__u32 last = MAX_MEMBERS;

	for (__u32 i = 0; i < MAX_MEMBERS; i++)
		if (i < c->members && i != c->self && READ_ONCE(control->neighbours[i]) >> 48)
			last = i;
	return last;
}

static __always_inline enum reason spread(struct __sk_buff *skb, struct scratch *s, __u32 slot, struct control *control,
					  const struct config *c)
{
	struct packet *p = &s->in;
	struct heading h = { .addr6 = p->ip6.daddr, .addr = p->ip.daddr, .port = p->udp.dest, .more = more(p),
			     .gso_batch = READ_ONCE(s->joined), .pseudo = p->udp.check };
	__u32 last = last_known(control, c);
	__u64 hardware;

	if (last >= MAX_MEMBERS)
		return REASON_NO_NEIGHBOUR;
	if (clear_flag(skb, &h, READ_ONCE(s->joined) * FRAME_BYTES, p->frame.flags))
		return REASON_CLONE_FAILED;
	copy_to_members(skb, &h, control, c, slot, last);
	hardware = READ_ONCE(control->neighbours[last]);
	if (head_for(skb, &h, c, last, hardware))
		return REASON_CLONE_FAILED;
	return REASON_BROADCAST;
}

/* Runs for every packet that leaves the interface, so packets without the broadcast flag must pass
 * quickly. */
static __always_inline enum reason broadcast(struct __sk_buff *skb, __u32 *slot)
{
	struct scratch *s;
	struct control *control;
	struct config *config;
	struct packet *p;
	enum reason reason;
	__u64 state;

	if (skb->tc_index == COPY)
		return REASON_NONE;
	s = scratch();
	if (!s)
		return REASON_NONE;
	p = &s->in;
	if (read_headers(skb, HOOK_TC, skb->len, p) != REASON_NONE)
		return REASON_NONE;
	open_gso_batch(skb, HOOK_TC, s);
	if ((p->frame.flags & ~(FLAG_SILENT | FLAG_ENCRYPTED)) != FLAG_BROADCAST)
		return REASON_NONE;
	reason = find_slot(p, SOURCE, slot);
	if (reason != REASON_NONE)
		return reason;
	if (skb->gso_segs > 1 && !joined(HOOK_TC, s))
		return REASON_SEGMENTED;
	control = bpf_map_lookup_elem(&controls, slot);
	if (!control)
		return REASON_NO_SLOT;
	reason = joined(HOOK_TC, s) ? REASON_NONE : check_lengths(p, skb->len);
	if (reason != REASON_NONE)
		return reason;
	state = READ_ONCE(control->lead);
	config = config_of(*slot, CONFIG_LEAD, state_generation(state));
	if (!state_armed(state) || !config)
		return REASON_FENCED;
	reason = check_own(p, config);
	if (reason != REASON_NONE)
		return reason;
	return spread(skb, s, *slot, control, config);
}
