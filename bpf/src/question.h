/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The follower: tells a client which view it follows, so that the client can use the answer of a
 * leader that has not asked, see package txn/fastpath. The rule is that for a read-index
 * probe, and the keys are those of proposals. Question and answer have the layout of a Noted. */
#pragma once

#include "answer.h"
#include "follower.h"
#include "proposal.h"

static __always_inline enum reason answer_question(void *ctx, enum hook hook, __u32 length, struct scratch *s,
						   __u32 slot, struct control *control)
{
	__u64 state = READ_ONCE(control->state);
	struct config *config = config_of(slot, 0, state_generation(state));
	int encrypted = !!(s->in.frame.flags & FLAG_ENCRYPTED);
	struct key key = {};
	enum reason reason;

	if (!state_armed(state) || !config)
		return REASON_FENCED;
	reason = check_client(&s->in, config);
	if (reason == REASON_NONE && s->in.frame.length != (encrypted ? NOTED_TICKET : NOTED))
		reason = REASON_LENGTH;
	if (reason == REASON_NONE)
		reason = read_request(ctx, hook, s, control, encrypted, &key);
	if (reason != REASON_NONE)
		return reason;
	make_noted(s, KIND_CONFIRMED, config, encrypted, &key);
	if (!still_armed(control, state))
		return REASON_RACED;
	return send_noted(ctx, hook, length, s, encrypted) ? REASON_UNANSWERED : REASON_READ_INDEX;
}
