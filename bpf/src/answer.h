/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* A reply. The program rewrites the packet in place, for instance an Accept into an Accepted or a
 * Propose into a Noted, and sends it back to the sender. */
#pragma once

#include <linux/pkt_cls.h>

#include "packet.h"
#include "siphash.h"

/* The sizes of a Noted's body, without and with a ticket. Other replies of a follower have none. The
 * argument body of the functions below is the size of a reply's body. */
#define NOTED        sizeof(struct noted)
#define NOTED_TICKET (NOTED + sizeof(struct ticket))

static __always_inline __u16 fold(__u64 sum)
{
	sum = (sum & 0xffff) + (sum >> 16 & 0xffff) + (sum >> 32);
	sum = (sum & 0xffff) + (sum >> 16);
	sum = (sum & 0xffff) + (sum >> 16);
	return sum;
}

/* An Accepted claims every op up to its own. Its field chosen stays 0, because only user space
 * knows what is chosen. A read-index reply returns the nonce of the probe there. */
static __always_inline void answer_frame(const struct frame *in, struct frame *out, enum kind kind, __u32 body,
					 const struct config *c)
{
	out->magic = FRAME_MAGIC;
	out->version = FRAME_VERSION;
	out->kind = kind;
	out->flags = body == NOTED_TICKET ? FLAG_ENCRYPTED : 0;
	out->cluster = c->cluster;
	out->shard = c->shard;
	out->length = body;
	out->view = c->view;
	out->op = in->op;
	out->chosen = kind == KIND_READ_INDEX_REPLY ? in->chosen : 0;
	out->sender = c->self;
	out->reserved = 0;
	out->incarnation = c->incarnation;
	out->mac = 0;
}

/* The UDP checksum, which also covers the IP addresses. body must be a constant. sum is that of the
 * bytes behind it, if there are any. */
static __always_inline __u16 udp_checksum(struct packet *p, __u32 body, __u64 sum)
{
	__u16 check;

	sum += bpf_csum_diff(0, 0, (__be32 *)&p->udp, sizeof(p->udp) + FRAME_BYTES + body, 0);
	if (more(p))
		sum += bpf_csum_diff(0, 0, (__be32 *)&p->ip6.saddr, 2 * sizeof(struct addr6), 0);
	else
		sum += (__u64)p->ip.saddr + p->ip.daddr;
	sum += bpf_htons(IPPROTO_UDP) + p->udp.len;
	check = ~fold(sum);
	return check ? check : 0xffff; /* zero means "no checksum" */
}

static __always_inline void answer_ethernet(const struct ethhdr *in, struct ethhdr *out)
{
	__builtin_memcpy(out->h_dest, in->h_source, ETH_ALEN);
	__builtin_memcpy(out->h_source, in->h_dest, ETH_ALEN);
	out->h_proto = in->h_proto;
}

static __always_inline void answer_ip6(const struct packet *in, struct packet *out, __u32 body)
{
	out->more = IPV6_MORE;
	answer_ethernet(&in->eth6, &out->eth6);
	out->ip6.flow = in->ip6.flow;
	out->ip6.payload_len = bpf_htons(HEADERS - UDP_OFFSET + body);
	out->ip6.next = IPPROTO_UDP;
	out->ip6.hop_limit = 64;
	out->ip6.saddr = in->ip6.daddr;
	out->ip6.daddr = in->ip6.saddr;
}

static __always_inline void answer_ip(const struct packet *in, struct packet *out, __u32 body)
{
	out->more = 0;
	answer_ethernet(&in->eth, &out->eth);
	out->ip.version = 4;
	out->ip.ihl = 5;
	out->ip.tos = in->ip.tos;
	out->ip.tot_len = bpf_htons(HEADERS - ETH_HLEN + body);
	out->ip.id = in->ip.id;
	out->ip.frag_off = bpf_htons(0x4000); /* do not fragment */
	out->ip.ttl = 64;
	out->ip.protocol = IPPROTO_UDP;
	out->ip.check = 0;
	out->ip.saddr = in->ip.daddr;
	out->ip.daddr = in->ip.saddr;
	out->ip.check = ~fold((__u64)bpf_csum_diff(0, 0, (__be32 *)&out->ip, sizeof(out->ip), 0));
}

static __always_inline void answer_headers(const struct packet *in, struct packet *out, __u32 body)
{
	if (more(in))
		answer_ip6(in, out, body);
	else
		answer_ip(in, out, body);
	out->udp.source = in->udp.dest;
	out->udp.dest = in->udp.source;
	out->udp.len = bpf_htons(HEADERS - UDP_OFFSET + body);
	out->udp.check = 0;
}

static __always_inline long store_packet(void *ctx, enum hook hook, void *from, __u32 size)
{
	if (hook == HOOK_XDP)
		return bpf_xdp_store_bytes(ctx, 0, from, size);
	return bpf_skb_store_bytes(ctx, 0, from, size, BPF_F_INVALIDATE_HASH);
}

/* Writes the reply over the beginning of the packet. */
static __always_inline long store_answer(void *ctx, enum hook hook, struct packet *out, __u32 body)
{
	if (more(out))
		return store_packet(ctx, hook, &out->eth6, HEADERS + IPV6_MORE + body);
	return store_packet(ctx, hook, &out->eth, HEADERS + body);
}

static __always_inline long replace_xdp(void *ctx, struct packet *out, __u32 length, __u32 body, __u16 fresh)
{
	__u32 size = HEADERS + more(out) + body;

	/* The driver sends these bytes as they are, so the checksum must be complete, even if that
	 * of the request was not. */
	out->udp.check = fresh;
	if (length != size && bpf_xdp_adjust_tail(ctx, (int)size - (int)length))
		return -1;
	return store_answer(ctx, HOOK_XDP, out, body);
}

/* If the device completes the checksum (CHECKSUM_PARTIAL), the field holds the sum of the pseudo
 * header, in which only the length changes. Otherwise the field must receive the complete checksum.
 * The program cannot see which case it is, but the helper can: it applies a change without
 * BPF_F_PSEUDO_HDR to complete checksums only. So the first step replaces the length as part of the
 * pseudo header, and the second adds the rest of the difference. */
static __always_inline long replace_tc(void *ctx, const struct packet *in, struct packet *out, __u32 length,
				       __u32 body, __u16 fresh)
{
	__u32 size = HEADERS + more(out) + body;
	__u16 old = in->udp.check;
	__u16 from = in->udp.len, to = out->udp.len;
	__u32 at = UDP_OFFSET + more(out) + offsetof(struct udphdr, check);
	__u64 never_zero = BPF_F_MARK_MANGLED_0 | BPF_F_MARK_ENFORCE;
	__u32 rest = (__u32)(__u16)~fresh + old + from + (__u16)~to;

	out->udp.check = old;
	if (length != size && bpf_skb_change_tail(ctx, size, 0))
		return -1;
	if (store_answer(ctx, HOOK_TC, out, body))
		return -1;
	if (bpf_l4_csum_replace(ctx, at, from, to, never_zero | BPF_F_PSEUDO_HDR | sizeof(to)))
		return -1;
	return bpf_l4_csum_replace(ctx, at, 0, rest, never_zero);
}

/* Writes the MAC of the reply, or the label in its place. */
static __always_inline void seal_answer(struct packet *out, __u32 body, const __u64 key[2])
{
	__u64 k0 = key[0], k1 = key[1];

	if (k1 == LABEL_MARK)
		out->frame.mac = k0;
	else if (k0 || k1)
		out->frame.mac = siphash(frame_parts(out), FRAME_BYTES + body, k0, k1);
}

/* Builds the reply in the scratch memory; the packet stays unchanged. The body must be there
 * already. */
static __always_inline void make_answer(struct scratch *s, enum kind kind, __u32 body, const struct config *c,
					const __u64 key[2])
{
	answer_headers(&s->in, &s->out, body);
	answer_frame(&s->in.frame, &s->out.frame, kind, body, c);
	seal_answer(&s->out, body, key);
}

/* Replaces the packet by a reply with this UDP checksum. */
static __always_inline long replace(void *ctx, enum hook hook, __u32 length, struct scratch *s, __u32 body, __u16 check)
{
	if (hook == HOOK_XDP)
		return replace_xdp(ctx, &s->out, length, body, check);
	return replace_tc(ctx, &s->in, &s->out, length, body, check);
}

/* Replaces the packet by the reply. To shorten a GSO batch, the kernel first copies it into one
 * block, for which it may lack the memory. The packet is then unchanged, and goes to the process as
 * a duplicate of the stored frame. */
static __always_inline long send_answer(void *ctx, enum hook hook, __u32 length, struct scratch *s, __u32 body)
{
	return replace(ctx, hook, length, s, body, udp_checksum(&s->out, body, 0));
}
