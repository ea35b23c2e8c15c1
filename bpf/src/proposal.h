/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The follower: records proposals of clients, and says so. A transaction is decided on the fast
 * path if enough followers have recorded it, see package paxos/ir. Two proposals with a common cell
 * may conflict, and a follower must not record both.
 *
 * A proposal is handled in the same order as an entry:
 *
 *	check everything - claim a number - take the cells, write the record - publish its tag - reply
 *
 * A number can be claimed only if the record before it is published. So between claim and tag no
 * other program changes the cells, and a program that has found them free finds them free after its
 * claim. User space frees cells at any time.
 *
 * The programs never decrypt. The head of an encrypted proposal is readable, and its MAC is under a
 * key that follows from its ticket. */
#pragma once

#include "answer.h"
#include "follower.h"
#include "identity.h"
#include "state.h"

static __always_inline struct record *proposal_record(__u32 slot, __u64 number)
{
	return record_of(slot, log_mask + 1 + (number & log_mask >> 2));
}

/* Checks that the next number can be claimed. */
static __always_inline enum reason check_number(__u64 state, struct control *control, struct record *last)
{
	__u64 released = READ_ONCE(control->proposals_released);

	if (!last)
		return REASON_NO_LOG;
	if (read_ordered(&last->tag) != state)
		return REASON_CONTENDED;
	if (state_generation(released) != state_generation(state) || state_op(state) == OP_MAX ||
	    state_op(state) > state_op(released) + (log_mask >> 2))
		return REASON_LOG_FULL;
	return REASON_NONE;
}

static __always_inline __u64 *cell_word(struct taken *taken, __u16 cell)
{
	return &taken->bits[cell / 64 % CELL_WORDS];
}

static __always_inline enum reason check_cells(struct taken *taken, const struct proposal *p)
{
	__u64 found = 0;

	for (int i = 0; i < CELLS; i++)
		found |= READ_ONCE(*cell_word(taken, p->cells[i])) >> p->cells[i] % 64 & 1;
	return found ? REASON_CONFLICT : REASON_NONE;
}

static __always_inline enum reason record(struct control *control, struct record *record, struct taken *taken,
					  struct scratch *s, __u64 state)
{
	if (compare_and_swap(&control->proposals, state, state + 1) != state)
		return REASON_RACED;
	for (int i = 0; i < CELLS; i++)
		__sync_fetch_and_or(cell_word(taken, s->proposal.cells[i]), 1ULL << s->proposal.cells[i] % 64);
	copy_frame(record, frame_words(&s->in), FRAME_BYTES + s->in.frame.length);
	__sync_lock_test_and_set(&record->tag, state + 1);
	return REASON_RECORDED;
}

#define FOR_NOTES 1 /* the purpose of a note key, as in package internal/wire/seal */

/* Finds the key of the proposal and of its reply. Cells are keyed by the master, so those of other
 * masters, and those in plaintext, would not show a conflict. They have no valid MAC here. */
static __always_inline enum reason find_key(const struct ticket *ticket, const struct client_keys *keys, int encrypted,
					    struct key *key)
{
	key->k[0] = READ_ONCE(keys->note_master[0]);
	key->k[1] = READ_ONCE(keys->note_master[1]);
	if (encrypted != (key->k[0] || key->k[1]))
		return REASON_WRONG_MAC;
	if (encrypted) {
		derive(key, ticket->credential, ticket->random);
		derive(key, FOR_NOTES, READ_ONCE(keys->bootstrap));
	} else {
		key->k[0] = READ_ONCE(keys->client_key[0]);
		key->k[1] = READ_ONCE(keys->client_key[1]);
	}
	return REASON_NONE;
}

/* Reads the body of a client's frame, and verifies it. *key becomes the key of the reply. */
static __always_inline enum reason read_request(void *ctx, enum hook hook, struct scratch *s, struct control *control,
						int encrypted, struct key *key)
{
	enum reason reason = read_body(ctx, hook, s, MAX_BODY);

	if (reason == REASON_NONE)
		reason = find_key(&s->ticket, &control->keys, encrypted, key);
	if (reason == REASON_NONE)
		reason = check_mac(&s->in, FRAME_BYTES + s->in.frame.length, key->k);
	if (reason == REASON_NONE && s->in.frame.op != 0)
		reason = REASON_OP_RANGE;
	return reason;
}

/* Builds a reply that repeats the head of a client's frame, and names view and incarnation. */
static __always_inline void make_noted(struct scratch *s, enum kind kind, const struct config *config, int encrypted,
				       const struct key *key)
{
	s->noted.id = s->proposal.id;
	s->noted.view = config->view;
	s->noted.incarnation = config->incarnation;
	s->noted_ticket = s->ticket;
	if (encrypted)
		make_answer(s, kind, NOTED_TICKET, config, key->k);
	else
		make_answer(s, kind, NOTED, config, key->k);
}

static __always_inline long send_noted(void *ctx, enum hook hook, __u32 length, struct scratch *s, int encrypted)
{
	if (encrypted)
		return send_answer(ctx, hook, length, s, NOTED_TICKET);
	return send_answer(ctx, hook, length, s, NOTED);
}

static __always_inline enum reason propose(void *ctx, enum hook hook, __u32 length, struct scratch *s, __u32 slot,
					   struct control *control)
{
	__u64 state = READ_ONCE(control->proposals);
	struct config *config = config_of(slot, 0, state_generation(state));
	struct taken *taken = bpf_map_lookup_elem(&taken_cells, &slot);
	struct record *next = proposal_record(slot, state_op(state) + 1);
	int encrypted = !!(s->in.frame.flags & FLAG_ENCRYPTED);
	struct key key = {};
	enum reason reason;

	if (!state_armed(state) || !config)
		return REASON_FENCED;
	if (!taken || !next)
		return REASON_NO_LOG;
	reason = check_client(&s->in, config);
	if (reason == REASON_NONE && s->in.frame.length <= sizeof(struct proposal) + encrypted * CLIENT_OVERHEAD)
		reason = REASON_LENGTH;
	if (reason == REASON_NONE)
		reason = read_request(ctx, hook, s, control, encrypted, &key);
	if (reason == REASON_NONE)
		reason = check_number(state, control, proposal_record(slot, state_op(state)));
	if (reason == REASON_NONE)
		reason = check_cells(taken, &s->proposal);
	if (reason == REASON_NONE && paused(control, bpf_ktime_get_boot_ns()))
		reason = REASON_FENCED;
	if (reason != REASON_NONE)
		return reason;
	make_noted(s, KIND_NOTED, config, encrypted, &key);

	reason = record(control, next, taken, s, state);
	if (reason != REASON_RECORDED)
		return reason;
	return send_noted(ctx, hook, length, s, encrypted) ? REASON_UNANSWERED : reason;
}
