/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The follower: stores entries, acknowledges them, and answers read-index probes. An entry is
 * handled in this order, on which the protocol's safety rests:
 *
 *	check everything - record the time - claim the op - write the record - publish its tag - reply
 *
 * No step can fail between claim and tag. A check that fails before the claim passes the packet up
 * unchanged. The reply is built before the claim as well, because only a successful claim proves
 * that the configuration did not change while the program read it. */
#pragma once

#include "answer.h"
#include "identity.h"
#include "state.h"
#include "gso_batch.h"

#define TRIES 8 /* attempts to change a cell that other CPUs change too */

/* Copies a frame into a record, as far as it fits. A separate function for the same reason as
 * sip_part(). */
__noinline int copy_frame(struct record *to, const struct words *from, __u32 length)
{
	__u32 n = (length + 7) / 8;

	if (!to || !from)
		return 0;
	for (__u32 i = 0; i < ENTRY_WORDS; i++) {
		if (i >= n)
			break;
		to->words.w[i] = from->w[i];
	}
	return 0;
}

/* Reads the body of the frame. The headers have been read before. */
static __always_inline enum reason read_body(void *ctx, enum hook hook, struct scratch *s, __u32 limit)
{
	__u64 length = s->in.frame.length, last = length - 1;

	if (length == 0 || joined(hook, s))
		return REASON_NONE;
	/* The helper takes no length 0, and before Linux 6.8 the verifier learns no bound from "!= 0".
	 * So the bound is checked on the index of the last byte, which the compiler must not fold. */
	asm volatile("" : "+r"(last));
	if (last >= limit)
		return REASON_TOO_LARGE;
	if (load(ctx, hook, HEADERS + more(&s->in), s->body, last + 1))
		return REASON_UNREADABLE;
	return REASON_NONE;
}

/* Checks the op against the state word and the free space in the log. */
static __always_inline enum reason check_op(__u64 op, __u32 length, __u64 state, struct control *control)
{
	__u64 last = state_op(state), released;

	if (op == 0 || op > OP_MAX)
		return REASON_OP_RANGE;
	if (op <= last)
		return REASON_NONE;
	if (op > last + 1)
		return REASON_GAP;
	released = READ_ONCE(control->released);
	if (state_generation(released) != state_generation(state) || op > state_op(released) + log_mask + 1)
		return REASON_LOG_FULL;
	if (length > MAX_BODY && op > state_op(released) + (log_mask >> 4) + 1)
		return REASON_LOG_FULL; /* its overflow records may be in use */
	return REASON_NONE;
}

static __always_inline struct record *record_of(__u32 slot, __u32 index)
{
	void *log = bpf_map_lookup_elem(&logs, &slot);

	if (!log)
		return 0;
	return bpf_map_lookup_elem(log, &index);
}

/* Reports whether user space does not run. Then nobody writes to the disk what is stored here, and
 * the follower acts as if it were fenced. */
static __always_inline int paused(struct control *control, __u64 now)
{
	__u64 until = READ_ONCE(control->until);

	return until && now > until;
}

/* Records the time of the acknowledgement, the latest of all CPUs. Leases and votes depend on
 * it. */
static __always_inline enum reason note_time(struct control *control)
{
	__u64 now = bpf_ktime_get_boot_ns();

	if (paused(control, now))
		return REASON_FENCED;
	for (int i = 0; i < TRIES; i++) {
		__u64 then = READ_ONCE(control->acked_at);

		if (then >= now || compare_and_swap(&control->acked_at, then, now) == then)
			return REASON_NONE;
	}
	return REASON_CONTENDED;
}

/* Reads the state word again, after all checks, and reports whether the slot is still armed in the
 * same generation. Only then may the program acknowledge an op again that is stored already, or
 * answer a read-index probe. */
static __always_inline int still_armed(struct control *control, __u64 state)
{
	__u64 now = read_ordered(&control->state);

	return state_armed(now) && state_generation(now) == state_generation(state);
}

/* Copies the rest of a large entry into the overflow records of its op. Each gets the tag first, so
 * that a reader of an older op notices the change. */
static __always_inline void copy_overflow(void *log, struct scratch *s, __u64 tag)
{
	__u32 length = FRAME_BYTES + s->in.frame.length;
	__u32 first = log_mask + 1 + (log_mask >> 2) + 1 + (state_op(tag) & log_mask >> 4) * OVERFLOW;

	for (__u32 i = 1; i <= OVERFLOW && i * ENTRY_BYTES < length; i++) {
		__u32 index = first + i - 1;
		struct record *to = bpf_map_lookup_elem(log, &index);

		if (!to) /* for the verifier: the log has all these records */
			return;
		__sync_lock_test_and_set(&to->tag, tag);
		copy_frame(to, &frame_parts(&s->in)->part[i], length - i * ENTRY_BYTES);
	}
}

static __always_inline enum reason store(struct control *control, void *log, struct record *record, struct scratch *s,
					 __u64 state, __u64 op)
{
	__u64 next = state_make(state_generation(state), op);

	if (compare_and_swap(&control->state, state, next) != state)
		return REASON_RACED;
	copy_frame(record, frame_words(&s->in), FRAME_BYTES + s->in.frame.length);
	copy_overflow(log, s, next);
	__sync_lock_test_and_set(&record->tag, next);
	return REASON_ACKED;
}

/* Sends a read-index reply for a frame that has passed all checks. */
static __always_inline enum reason confirm(void *ctx, enum hook hook, __u32 length, struct scratch *s,
					   struct control *control, const struct config *config, __u64 state)
{
	make_answer(s, KIND_READ_INDEX_REPLY, 0, config, config->key);
	if (!still_armed(control, state))
		return REASON_RACED;
	return send_answer(ctx, hook, length, s, 0) ? REASON_UNANSWERED : REASON_READ_INDEX;
}

/* Reports whether an Accept tests the replies to GSO batches, see package shard/replica. It stores
 * nothing, and is answered like a read-index probe, with a nonce that no read has. */
static __always_inline int is_test(enum hook hook, const struct scratch *s)
{
	return joined(hook, s) && s->in.frame.op == 0 && s->in.frame.chosen >> 63;
}

/* *silent is set if the entry is stored without a reply. An op that was stored before is always
 * answered. */
static __always_inline enum reason follow(void *ctx, enum hook hook, __u32 length, struct scratch *s, __u32 slot,
					  struct control *control, int *silent)
{
	__u64 state = READ_ONCE(control->state);
	struct config *config = config_of(slot, 0, state_generation(state));
	struct record *record;
	enum reason reason;
	__u32 index;
	void *log;
	__u64 op;

	if (!state_armed(state) || !config)
		return REASON_FENCED;
	op = op_of(&s->in, config);
	reason = check_identity(&s->in, config);
	if (reason == REASON_NONE && s->in.frame.sender != config->leader)
		reason = REASON_WRONG_SENDER;
	if (reason == REASON_NONE)
		reason = read_body(ctx, hook, s, MAX_ENTRY);
	if (reason == REASON_NONE && s->in.frame.flags & FLAG_ENCRYPTED && !READ_ONCE(control->decrypts))
		reason = REASON_WRONG_MAC;
	if (reason == REASON_NONE)
		reason = check_mac(&s->in, FRAME_BYTES + s->in.frame.length, config->key);
	if (reason == REASON_NONE && is_test(hook, s))
		return confirm(ctx, hook, length, s, control, config, state);
	if (reason == REASON_NONE)
		reason = check_op(op, s->in.frame.length, state, control);
	if (reason != REASON_NONE)
		return reason;
	log = bpf_map_lookup_elem(&logs, &slot);
	if (!log)
		return REASON_NO_LOG;
	index = op & log_mask;
	record = bpf_map_lookup_elem(log, &index);
	if (!record)
		return REASON_NO_LOG;
	*silent = op > state_op(state) && s->in.frame.flags & FLAG_SILENT;
	if (!*silent)
		make_answer(s, KIND_ACCEPTED, 0, config, config->key);

	reason = note_time(control);
	if (reason != REASON_NONE)
		return reason;
	if (op <= state_op(state))
		reason = still_armed(control, state) ? REASON_REACKED : REASON_RACED;
	else
		reason = store(control, log, record, s, state, op);
	if (reason == REASON_RACED || *silent)
		return reason;
	return send_answer(ctx, hook, length, s, 0) ? REASON_UNANSWERED : reason;
}

/* Answers a read-index probe, by which a leader asks before a read whether it still leads. A
 * replica fences its slot before it promises a newer view, so an armed slot proves that it had not
 * done so when the probe arrived. The reply grants no lease, so neither op nor time is recorded. */
static __always_inline enum reason sign(void *ctx, enum hook hook, __u32 length, struct scratch *s, __u32 slot,
					struct control *control)
{
	__u64 state = READ_ONCE(control->state);
	struct config *config = config_of(slot, 0, state_generation(state));
	enum reason reason;

	if (!state_armed(state) || !config)
		return REASON_FENCED;
	reason = check_identity(&s->in, config);
	if (reason == REASON_NONE && s->in.frame.sender != config->leader)
		reason = REASON_WRONG_SENDER;
	if (reason == REASON_NONE && s->in.frame.length != 0)
		reason = REASON_LENGTH;
	if (reason == REASON_NONE)
		reason = check_mac(&s->in, FRAME_BYTES, config->key);
	if (reason == REASON_NONE && s->in.frame.op != 0)
		reason = REASON_OP_RANGE;
	if (reason != REASON_NONE)
		return reason;
	return confirm(ctx, hook, length, s, control, config, state);
}
