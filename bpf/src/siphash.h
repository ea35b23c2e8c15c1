/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* SipHash-2-4 (Aumasson and Bernstein, INDOCRYPT 2012) over a frame. As in package internal/wire,
 * callers must clear the MAC field and the broadcast flag first. */
#pragma once

#include "frame.h"

static __always_inline __u64 rotate(__u64 x, int by)
{
	return x << by | x >> (64 - by);
}

struct sip {
	__u64 v0, v1, v2, v3;
};

static __always_inline struct sip sip_begin(__u64 k0, __u64 k1)
{
	return (struct sip){
		.v0 = k0 ^ 0x736f6d6570736575ULL,
		.v1 = k1 ^ 0x646f72616e646f6dULL,
		.v2 = k0 ^ 0x6c7967656e657261ULL,
		.v3 = k1 ^ 0x7465646279746573ULL,
	};
}

static __always_inline void sip_round(struct sip *s)
{
	s->v0 += s->v1;
	s->v2 += s->v3;
	s->v1 = rotate(s->v1, 13) ^ s->v0;
	s->v3 = rotate(s->v3, 16) ^ s->v2;
	s->v0 = rotate(s->v0, 32);
	s->v2 += s->v1;
	s->v0 += s->v3;
	s->v1 = rotate(s->v1, 17) ^ s->v2;
	s->v3 = rotate(s->v3, 21) ^ s->v0;
	s->v2 = rotate(s->v2, 32);
}

static __always_inline void sip_word(struct sip *s, __u64 m)
{
	s->v3 ^= m;
	sip_round(s);
	sip_round(s);
	s->v0 ^= m;
}

/* last has the length in its highest byte, and the bytes behind the whole words. */
static __always_inline __u64 sip_end(struct sip *s, __u64 last)
{
	sip_word(s, last);
	s->v2 ^= 0xff;
	sip_round(s);
	sip_round(s);
	sip_round(s);
	sip_round(s);
	return s->v0 ^ s->v1 ^ s->v2 ^ s->v3;
}

/* Hashes the whole words among the first length bytes of a part, and returns the bytes behind them.
 * A separate function, so that the verifier checks its loop once and not once per call. */
__noinline __u64 sip_part(struct sip *state, const struct words *m, __u32 length)
{
	__u32 whole = length / 8, rest = length % 8;
	struct sip s;

	if (!state || !m)
		return 0;
	s = *state;
	for (__u32 i = 0; i < ENTRY_WORDS; i++) {
		if (i >= whole)
			break;
		sip_word(&s, m->w[i]);
	}
	*state = s;
	/* Makes the compiler compare whole itself, and not length: the verifier needs the bound on
	 * whole. */
	asm volatile("" : "+r"(whole));
	if (rest && whole < ENTRY_WORDS)
		return m->w[whole] & ((1ULL << (rest * 8)) - 1);
	return 0;
}

/* A separate function for the same reason. Bytes beyond the length are ignored. */
__noinline __u64 siphash(const struct parts *m, __u32 length, __u64 k0, __u64 k1)
{
	struct sip s = sip_begin(k0, k1);
	__u64 last = (__u64)length << 56;

	if (!m)
		return 0;
	for (__u32 i = 0; i <= OVERFLOW && i * ENTRY_BYTES < length; i++)
		last |= sip_part(&s, &m->part[i], length - i * ENTRY_BYTES);
	return sip_end(&s, last);
}

struct key {
	__u64 k[2];
};

/* Replaces a key by the one for two numbers, as package internal/wire/seal does: each half is the
 * hash of both numbers and a byte with its index. */
__noinline int derive(struct key *key, __u64 a, __u64 b)
{
	struct sip first, second;

	if (!key)
		return 0;
	first = sip_begin(key->k[0], key->k[1]);
	sip_word(&first, a);
	sip_word(&first, b);
	second = first;
	key->k[0] = sip_end(&first, 17ULL << 56);
	key->k[1] = sip_end(&second, 17ULL << 56 | 1);
	return 0;
}
