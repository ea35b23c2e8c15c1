/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The leader: answers a client's read with an answer that the process has prepared, see package
 * internal/wire/readcache. A read is handled in this order:
 *
 *	read the generation - check the request - find and copy the entry - check that neither the entry
 *	nor the generation has ended - reply
 *
 * So the entry was in the table at a moment between request and reply. The process removes an entry
 * before anything can show a newer value. The program decides nothing about leadership: either the
 * client asks the followers, or the process has told the program of a lease. It writes no shared
 * memory, so all CPUs can run it at once. */
#pragma once

#include "answer.h"
#include "follower.h"
#include "proposal.h"
#include "table.h"

#define SAMPLE_BITS 5          /* one hit in 32 goes to the process, as in readcache.Sampled */
#define TAG_COUNTER 0xffffffff /* the counter for the mask of a tag, as in package internal/wire/seal */

/* Keeps later reads from passing earlier ones. The word belongs to this CPU, so that readers do not
 * take a cache line from each other. */
static __always_inline void order_reads(struct scratch *s)
{
	__sync_lock_test_and_set(&s->barrier, 0);
}

static __always_inline int is_sampled(__u64 nonce)
{
	return nonce * 0x9e3779b97f4a7c15ULL >> (64 - SAMPLE_BITS) == 0;
}

/* Returns the state from which the words of a mask follow. */
static __always_inline struct sip begin_mask(const struct key *key, __u64 nonce, __u64 salt)
{
	struct sip s = sip_begin(key->k[0], key->k[1]);

	sip_word(&s, nonce);
	sip_word(&s, salt);
	return s;
}

static __always_inline __u64 mask_word(struct sip s, __u32 counter)
{
	return sip_end(&s, 20ULL << 56 | counter);
}

/* Returns the tag of an encrypted request. A separate function, for the size of the stack. */
__noinline __u64 unmask_tag(const struct key *key, const struct read_head *head)
{
	if (!key || !head)
		return 0;
	return head->tag ^ mask_word(begin_mask(key, head->nonce, 0), TAG_COUNTER);
}

/* Returns the present proof of the packet's source, as wire.AddressProofs does: the hash of an IPv6
 * address, a port and the step, 26 bytes. A separate function for the same reason. */
__noinline __u64 address_proof(const struct packet *p, const struct reader *r)
{
	__u64 step;
	struct sip s;

	if (!p || !r)
		return 0;
	step = READ_ONCE(r->proof_step);
	s = sip_begin(r->proof_key[0], r->proof_key[1]);
	sip_word(&s, more(p) ? p->ip6.saddr.half[0] : 0);
	sip_word(&s, more(p) ? p->ip6.saddr.half[1] : (__u64)p->ip.saddr << 32 | 0xffff0000);
	sip_word(&s, step << 16 | bpf_ntohs(p->udp.source));
	return sip_end(&s, 26ULL << 56 | step >> 48);
}

static __always_inline struct line *ring_line(__u64 position)
{
	__u32 index = position & ring_mask;

	return bpf_map_lookup_elem(&read_ring, &index);
}

static __always_inline struct table_header *table_header(void)
{
	__u32 zero = 0;

	return bpf_map_lookup_elem(&read_header, &zero);
}

/* Returns the place of a tag in the index. A separate function, for the size of the stack. */
__noinline __u64 place_of(__u64 tag)
{
	struct table_header *header = table_header();
	struct sip s;

	if (!header)
		return 0;
	s = sip_begin(header->key[0], header->key[1]);
	sip_word(&s, tag);
	return sip_end(&s, 8ULL << 56);
}

/* Returns the position of the entry with a tag, a generation and a credential, or 0. */
__noinline __u64 find_entry(__u64 tag, __u64 generation, __u64 credential)
{
	__u64 place = place_of(tag);
	__u32 index = place & ring_mask / LINES_PER_BUCKET;
	struct line *bucket = bpf_map_lookup_elem(&read_index, &index);

	if (!bucket)
		return 0;
#pragma unroll
	for (int i = 0; i < LINE_WORDS; i++) {
		__u64 way = READ_ONCE(bucket->w[i]), position = way & ((1ULL << POSITION_BITS) - 1);
		struct line *first;

		if (!way || (way ^ place) >> POSITION_BITS)
			continue;
		first = ring_line(position);
		if (first && first->w[0] == tag && first->w[1] == generation && first->w[2] == credential)
			return position;
	}
	return 0;
}

/* Copies the entry at a position into the scratch memory, and reports whether no writer has begun to
 * overwrite it. */
__noinline int copy_entry(struct scratch *s, __u64 position)
{
	struct table_header *header = table_header();

	if (!s || !header)
		return 0;
	for (__u32 i = 0; i < ENTRY_LINES; i++) {
		struct line *from = ring_line(position + i);

		if (!from)
			return 0;
		s->entry.line[i] = *from;
		if ((i + 1) * LINE_WORDS >= ENTRY_HEAD_WORDS + READ_ONCE(s->entry.words))
			break;
	}
	order_reads(s);
	return READ_ONCE(header->end) - position <= (__u64)ring_mask + 1;
}

/* Masks the sealed answer in the scratch memory, and puts the ticket behind it. */
__noinline int mask_answer(struct scratch *s, const struct key *key)
{
	struct sip mask;
	__u64 words;

	if (!s || !key)
		return 0;
	mask = begin_mask(key, s->cached.nonce, s->cached.salt);
	for (__u32 i = 0; i < SEALED_WORDS; i++) {
		if (i >= READ_ONCE(s->entry.words))
			break;
		s->cached.rest[i] ^= mask_word(mask, i);
	}
	words = READ_ONCE(s->entry.words);
	asm volatile("if %0 <= %1 goto +1; %0 = 0" : "+r"(words) : "i"(SEALED_WORDS)); /* as in bounded() */
	s->cached.rest[words] = s->head_ticket.credential;
	s->cached.rest[words + 1] = s->head_ticket.random;
	return 0;
}

/* Writes the body of the reply, without a mask. */
__noinline int write_answer(struct scratch *s)
{
	if (!s)
		return 0;
	s->cached.nonce = s->head.nonce;
	s->cached.salt = (__u64)bpf_get_prandom_u32() << 32 | bpf_get_prandom_u32();
	for (__u32 i = 0; i < SEALED_WORDS; i++) {
		if (i >= READ_ONCE(s->entry.words))
			break;
		s->cached.rest[i] = s->entry.sealed[i];
	}
	return 0;
}

/* Returns the part of the reply's body in the UDP checksum. The helper takes only 512 bytes. */
__noinline __u64 sum_answer(const struct cached_reply *reply, __u32 body)
{
	const __u32 *half = (const __u32 *)reply;
	__u64 sum = 0;

	if (!reply)
		return 0;
	for (__u32 i = 0; i < sizeof(*reply) / 8; i++) {
		if (i * 8 >= body)
			break;
		sum += (__u64)half[2 * i] + half[2 * i + 1];
	}
	return sum;
}

/* Checks a request, and finds the key of its MAC. */
static __always_inline enum reason check_read(void *ctx, enum hook hook, struct scratch *s, const struct reader *r,
					      int encrypted, struct key *key)
{
	const struct frame *f = &s->in.frame;
	enum reason reason;

	if (f->cluster != r->config.cluster)
		return REASON_WRONG_CLUSTER;
	if (!is_for_this_host(&s->in, &r->config) || f->shard != r->config.shard)
		return REASON_WRONG_DESTINATION;
	if (f->sender != CLIENT_SENDER)
		return REASON_WRONG_SENDER;
	if (f->length < sizeof(struct read_head) + encrypted * CLIENT_OVERHEAD)
		return REASON_LENGTH;
	reason = read_body(ctx, hook, s, MAX_BODY);
	if (reason == REASON_NONE)
		reason = find_key(&s->head_ticket, &r->keys, encrypted, key);
	if (reason == REASON_NONE)
		reason = check_mac(&s->in, FRAME_BYTES + f->length, key->k);
	if (reason == REASON_NONE && f->chosen != address_proof(&s->in, r))
		reason = REASON_READ_OLD_PROOF;
	return reason;
}

static __always_inline enum reason check_deadlines(const struct read_head *head, const struct reader *r, __u64 now)
{
	if (now >= READ_ONCE(r->until))
		return REASON_READ_LATE;
	if (!(head->flags & READ_ASKS) && now >= READ_ONCE(r->lease))
		return REASON_READ_NO_LEASE;
	return REASON_NONE;
}

/* Finds the entry for a request that has passed all checks, and copies it into the scratch memory. */
static __always_inline enum reason take_entry(struct scratch *s, __u64 generation, int encrypted, const struct key *key)
{
	__u64 tag = s->head.tag, credential = 0, position;

	if (encrypted) {
		tag = unmask_tag(key, &s->head);
		credential = s->head_ticket.credential;
	}
	position = find_entry(tag, generation, credential);
	if (!position || !copy_entry(s, position))
		return REASON_READ_ABSENT;
	return is_sampled(s->head.nonce) ? REASON_READ_SAMPLED : REASON_NONE;
}

/* Builds the reply in the scratch memory. Like the process, it returns the client's proof in the field
 * chosen, and the time of the shard in the field op. */
static __always_inline void make_cached_reply(struct scratch *s, const struct reader *r, __u32 body, int encrypted,
					      const struct key *key, __u64 now)
{
	write_answer(s);
	if (encrypted)
		mask_answer(s, key);
	answer_headers(&s->in, &s->out, body);
	answer_frame(&s->in.frame, &s->out.frame, KIND_CACHED_REPLY, body, &r->config);
	s->out.frame.flags = s->in.frame.flags;
	s->out.frame.chosen = s->in.frame.chosen;
	s->out.frame.op = now + READ_ONCE(r->wall_ahead);
	seal_answer(&s->out, body, key->k);
}

static __always_inline enum reason answer_read(void *ctx, enum hook hook, __u32 length, struct scratch *s, __u32 slot)
{
	struct reader *r = bpf_map_lookup_elem(&readers, &slot);
	int encrypted = !!(s->in.frame.flags & FLAG_ENCRYPTED);
	__u64 generation, now, body;
	struct key key = {};
	enum reason reason;
	__u16 check;

	if (!r)
		return REASON_READ_FENCED;
	generation = READ_ONCE(r->generation);
	if (!generation)
		return REASON_READ_FENCED;
	order_reads(s);
	now = bpf_ktime_get_boot_ns();
	reason = check_read(ctx, hook, s, r, encrypted, &key);
	if (reason == REASON_NONE)
		reason = check_deadlines(&s->head, r, now);
	if (reason == REASON_NONE)
		reason = take_entry(s, generation, encrypted, &key);
	if (reason != REASON_NONE)
		return reason;
	body = offsetof(struct cached_reply, rest) + s->entry.words * 8 + encrypted * sizeof(struct ticket);
	if (FRAME_BYTES + body > s->head.limit || FRAME_BYTES + body > r->limit)
		return REASON_READ_TOO_LARGE;
	make_cached_reply(s, r, body, encrypted, &key, now);
	check = udp_checksum(&s->out, 0, sum_answer(&s->cached, body));

	order_reads(s);
	if (READ_ONCE(r->generation) != generation)
		return REASON_READ_FENCED;
	/* The process writes no larger entry. The bound is for the verifier, as in bounded(). */
	asm volatile("if %0 <= %1 goto +1; %0 = 0" : "+r"(body) : "i"(sizeof(struct cached_reply)));
	return replace(ctx, hook, length, s, body, check) ? REASON_UNANSWERED : REASON_READ_HIT;
}
