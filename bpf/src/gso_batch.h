/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* GSO batches. A frame that exceeds a packet is sent in pieces, each behind a header of its own;
 * package internal/transport/pathmtu has their layout. At a tc hook, all pieces can be in one
 * buffer: before the device cuts it (GSO), or after the system has joined the packets (GRO). */
#pragma once

#include "packet.h"

#define MAX_PIECES 16

_Static_assert((MAX_PIECE & (MAX_PIECE - 1)) == 0, "a mask can bound it");

static __always_inline int is_piece(const struct frame *f, const struct frame *first, __u32 index, __u32 bytes)
{
	return f->magic == FRAME_MAGIC && f->version == FRAME_VERSION && f->kind == KIND_PIECE && !f->flags &&
	       !f->reserved && f->op == first->op && f->view == first->view && f->chosen == first->chosen &&
	       f->incarnation == index && f->length == bytes;
}

/* Checks the header of a piece, and copies its body to its place in the frame. A separate function
 * for the same reason as sip_part(). */
__noinline int take_piece(struct __sk_buff *skb, struct scratch *s, __u32 index)
{
	__u64 from, last;
	__u32 each, at;

	if (!s)
		return 0;
	each = s->first_piece.length;
	from = (__u64)index * each;
	last = (index + 1 == s->first_piece.chosen ? s->first_piece.view - from : each) - 1;
	at = FRAME_OFFSET + more(&s->in) + index * (FRAME_BYTES + each);
	if (bpf_skb_load_bytes(skb, at, &s->piece, FRAME_BYTES) || !is_piece(&s->piece, &s->first_piece, index, last + 1))
		return 0;
	/* Both are below these powers of two already. The masks tell the verifier, as in bounded(). */
	asm volatile("%0 &= %2; %1 &= %3" : "+r"(last), "+r"(from) : "i"(MAX_PIECE - 1), "i"(2 * MAX_PIECE - 1));
	return !bpf_skb_load_bytes(skb, at + FRAME_BYTES, (__u8 *)&s->in.frame + from, last + 1);
}

/* If a buffer has exactly the pieces of one Accept, in their order, this puts the Accept with its
 * body in the place of the first piece, and returns 1. Pieces have no MAC, so the Accept still needs
 * all its checks. */
__noinline int join_gso_batch(struct __sk_buff *skb, struct scratch *s)
{
	__u64 size, count;
	struct frame *f;

	if (!s)
		return 0;
	f = &s->in.frame;
	size = f->view;
	count = f->chosen;
	if (count < 2 || count > MAX_PIECES || size > FRAME_BYTES + MAX_ENTRY || f->length < FRAME_BYTES ||
	    f->length != (size + count - 1) / count || !has_payload(&s->in, skb->len, size + count * FRAME_BYTES))
		return 0;
	s->first_piece = *f;
	for (__u32 i = 0; i < MAX_PIECES; i++) {
		if (!take_piece(skb, s, i) || f->magic != FRAME_MAGIC || f->kind != KIND_ACCEPT ||
		    f->length != size - FRAME_BYTES)
			break;
		if (i + 1 == count)
			return 1;
	}
	*f = s->first_piece;
	return 0;
}

/* Joins a GSO batch if the packet is one. */
static __always_inline void open_gso_batch(void *ctx, enum hook hook, struct scratch *s)
{
	if (hook == HOOK_TC)
		s->joined = s->in.frame.kind == KIND_PIECE ? join_gso_batch(ctx, s) : 0;
}

/* Reports whether open_gso_batch() has read the whole frame, and checked its lengths. */
static __always_inline int joined(enum hook hook, const struct scratch *s)
{
	return hook == HOOK_TC && READ_ONCE(s->joined);
}
