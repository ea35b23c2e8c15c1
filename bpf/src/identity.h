/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Checks sender and destination of a frame against the slot's configuration. No field has an effect
 * before the MAC has been verified. */
#pragma once

#include "packet.h"
#include "siphash.h"

/* Returns the index of a member, which the caller has checked, with a bound that the verifier knows.
 * The compiler may put a number on the stack before it checks it, and Linux 6.1 then does not learn
 * the bound of that copy. It cannot do so within an asm statement. */
static __always_inline __u64 bounded(__u64 i)
{
	asm volatile("if %0 < %1 goto +1; %0 = 0" : "+r"(i) : "i"(MAX_MEMBERS));
	return i;
}

/* Reports whether one end of the packet has the address and the port of a member. i must be below
 * MAX_MEMBERS. */
static __always_inline int is_member(const struct packet *p, enum end end, const struct config *c, __u64 i)
{
	const struct addr6 *a = addr6_at(p, end);
	struct hosts *hosts;

	i = bounded(i);
	if (port_at(p, end) != c->member[i].port)
		return 0;
	if (!more(p))
		return !c->ipv6 && addr_at(p, end) == c->member[i].addr;
	hosts = hosts_of(c);
	return c->ipv6 && hosts && a->half[0] == hosts->addr[i].half[0] && a->half[1] == hosts->addr[i].half[1];
}

/* Checks the hardware address: a reply to a packet that a switch flooded to this host would teach the
 * switch a wrong port for its true destination. */
static __always_inline int is_for_this_host(const struct packet *p, const struct config *c)
{
	const struct ethhdr *eth = more(p) ? &p->eth6 : &p->eth;

	for (int i = 0; i < ETH_ALEN; i++)
		if (eth->h_dest[i] != c->hardware[i])
			return 0;
	return 1;
}

/* Checks the destination. */
static __always_inline int is_ours(const struct packet *p, const struct config *c)
{
	__u32 self = c->self;

	if (self >= MAX_MEMBERS || !is_for_this_host(p, c))
		return 0;
	return is_member(p, DESTINATION, c, self) && p->frame.shard == c->shard;
}

static __always_inline enum reason check_identity(const struct packet *p, const struct config *c)
{
	const struct frame *f = &p->frame;
	__u32 sender = f->sender;

	if (f->cluster != c->cluster)
		return REASON_WRONG_CLUSTER;
	if (!is_ours(p, c))
		return REASON_WRONG_DESTINATION;
	if (f->view != c->view)
		return REASON_WRONG_VIEW;
	if (sender >= MAX_MEMBERS || sender >= c->members || sender == c->self)
		return REASON_WRONG_SENDER;
	if (!is_member(p, SOURCE, c, sender))
		return REASON_WRONG_SOURCE;
	if (f->incarnation != c->member[bounded(sender)].incarnation)
		return REASON_WRONG_INCARNATION;
	return REASON_NONE;
}

/* Checks the frame of a client, which can come from any address. */
static __always_inline enum reason check_client(const struct packet *p, const struct config *c)
{
	if (p->frame.cluster != c->cluster)
		return REASON_WRONG_CLUSTER;
	if (!is_ours(p, c))
		return REASON_WRONG_DESTINATION;
	return p->frame.sender == CLIENT_SENDER ? REASON_NONE : REASON_WRONG_SENDER;
}

/* Returns the op as state words hold it, relative to the base of the epoch. An op before the base
 * becomes larger than OP_MAX, because the lower 48 bits of a base are zero. */
static __always_inline __u64 op_of(const struct packet *p, const struct config *c)
{
	return p->frame.op - c->base;
}

/* Verifies the MAC of the frame in the scratch memory, and leaves the frame unchanged. Without a
 * key there is no MAC, or a label in its place, as in package internal/wire. */
static __always_inline enum reason check_mac(struct packet *p, __u32 length, const __u64 key[2])
{
	__u64 k0 = key[0], k1 = key[1], got = p->frame.mac, want;

	if (!k0 && !k1)
		return REASON_NONE;
	if (k1 == LABEL_MARK)
		return got == k0 || !got ? REASON_NONE : REASON_WRONG_MAC;
	p->frame.mac = 0;
	want = siphash(frame_parts(p), length, k0, k1);
	p->frame.mac = got;
	return got == want ? REASON_NONE : REASON_WRONG_MAC;
}
