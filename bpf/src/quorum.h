/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The leader: counts acknowledgements, and wakes user space only if an op becomes chosen. */
#pragma once

#include "follower.h"
#include "identity.h"
#include "state.h"

/* Raises a cell to an op. It fails if the cell is not of the given generation, so a CPU that was
 * stalled since an older generation writes nothing. */
static __always_inline enum reason raise(__u64 *cell, __u64 generation, __u64 op)
{
	for (int i = 0; i < TRIES; i++) {
		__u64 old = READ_ONCE(*cell);

		if (old & FENCED || state_generation(old) != generation)
			return REASON_OLD_CELL;
		if (state_op(old) >= op)
			return REASON_REPEATED;
		if (compare_and_swap(cell, old, state_make(generation, op)) == old)
			return REASON_NONE;
	}
	return REASON_CONTENDED;
}

/* Returns 1 if a < b, else 0. Both must be below 2^63. The function has no branch, because the
 * verifier follows both ways of each, and the 81 comparisons in quorum_op() would exceed its limit.
 * The empty asm statement keeps the compiler from adding one. */
static __always_inline __u64 less(__u64 a, __u64 b)
{
	__u64 borrow = a - b;

	asm volatile("" : "+r"(borrow));
	return borrow >> 63;
}

/* Reads what the other members have acknowledged in this generation. */
static __always_inline void read_cells(struct control *control, const struct config *config, __u64 generation,
				       __u64 *acked)
{
	for (int i = 0; i < MAX_MEMBERS; i++) {
		__u64 cell = READ_ONCE(control->cells[i]);
		__u64 counts = less(i, config->members) & ((cell >> OP_BITS) == generation) & (i != config->self);

		acked[i] = state_op(cell) & -counts;
	}
}

/* Returns the highest op that f members have acknowledged in this generation. A separate function
 * for the same reason as siphash(). */
__noinline __u64 quorum_op(struct control *control, const struct config *config, __u64 generation)
{
	__u64 acked[MAX_MEMBERS], best = 0;

	if (!control || !config)
		return 0;
	read_cells(control, config, generation, acked);
#pragma unroll /* Linux 6.1 refuses the loop that the compiler would make, see verifier_test.go */
	for (int i = 0; i < MAX_MEMBERS; i++) {
		__u64 holders = MAX_MEMBERS, op;

		for (int j = 0; j < MAX_MEMBERS; j++)
			holders -= less(acked[j], acked[i]);
		op = acked[i] & (less(holders, config->quorum) - 1);
		best ^= (best ^ op) & -less(best, op);
	}
	return best;
}

static __always_inline enum reason check_above(__u64 op, __u64 generation, struct control *control)
{
	__u64 last = READ_ONCE(control->lead_last);

	if (op == 0 || op > OP_MAX)
		return REASON_OP_RANGE;
	if (state_generation(last) != generation || op > state_op(last))
		return REASON_ABOVE_LAST;
	return REASON_NONE;
}

/* Records an acknowledgement, and returns whether it raised the chosen op. */
static __always_inline enum reason enter(struct control *control, const struct config *config, __u64 generation,
					 __u32 sender, __u64 op)
{
	enum reason reason = raise(&control->cells[bounded(sender)], generation, op);

	if (reason != REASON_NONE)
		return reason;
	op = quorum_op(control, config, generation);
	if (op == 0)
		return REASON_COUNTED;
	reason = raise(&control->chosen, generation, op);
	if (reason == REASON_NONE)
		return REASON_CHOSEN;
	return reason == REASON_REPEATED ? REASON_COUNTED : reason;
}

/* Adjusts the reason to the wake mode that user space has set. */
static __always_inline enum reason wake(struct control *control, enum reason reason)
{
	__u64 want = READ_ONCE(control->wake);

	if (want == WAKE_NEVER && reason == REASON_CHOSEN)
		return REASON_QUIET;
	if (want == WAKE_ALWAYS && (reason == REASON_COUNTED || reason == REASON_REPEATED))
		return REASON_ALWAYS;
	return reason;
}

static __always_inline enum reason lead(struct scratch *s, __u32 slot, struct control *control)
{
	__u64 state = READ_ONCE(control->lead), generation = state_generation(state);
	struct config *config = config_of(slot, CONFIG_LEAD, generation);
	struct frame *f = &s->in.frame;
	__u32 sender = f->sender;
	enum reason reason;
	__u64 op;

	if (!state_armed(state) || !config)
		return REASON_FENCED;
	op = op_of(&s->in, config);
	reason = check_identity(&s->in, config);
	if (reason == REASON_NONE && f->length != 0)
		reason = REASON_LENGTH;
	if (reason == REASON_NONE)
		reason = check_mac(&s->in, FRAME_BYTES, config->key);
	if (reason == REASON_NONE)
		reason = check_above(op, generation, control);
	if (reason != REASON_NONE)
		return reason;
	if (sender >= MAX_MEMBERS)
		return REASON_WRONG_SENDER;
	return wake(control, enter(control, config, generation, sender, op));
}
