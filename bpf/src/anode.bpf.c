// SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
/* The entry points of the programs. XDP and tcx ingress share one implementation, and tcx egress
 * does the broadcast. */
#include <linux/bpf.h>
#include <linux/pkt_cls.h>
#include <bpf/bpf_helpers.h>

#include "broadcast.h"
#include "follower.h"
#include "packet.h"
#include "proposal.h"
#include "question.h"
#include "quorum.h"
#include "read.h"
#include "reasons.h"
#include "gso_batch.h"

char terms[] SEC("license") = "Dual BSD/GPL";

/* Handles an incoming packet. *slot becomes the slot under which the packet is counted. */
static __always_inline enum reason handle(void *ctx, enum hook hook, __u32 length, __u32 *slot, int *silent)
{
	struct scratch *s = scratch();
	struct control *control;
	enum reason reason;

	if (!s)
		return REASON_UNREADABLE;
	reason = read_headers(ctx, hook, length, &s->in);
	if (reason != REASON_NONE)
		return reason;
	open_gso_batch(ctx, hook, s);
	reason = find_slot(&s->in, DESTINATION, slot);
	if (reason != REASON_NONE)
		return reason;
	control = bpf_map_lookup_elem(&controls, slot);
	if (!control)
		return REASON_NO_SLOT;
	reason = joined(hook, s) ? REASON_NONE : check_lengths(&s->in, length);
	if (reason == REASON_NONE)
		reason = check_form(&s->in.frame);
	if (reason != REASON_NONE)
		return reason;
	switch (s->in.frame.kind) {
	case KIND_ACCEPT:
		return follow(ctx, hook, length, s, *slot, control, silent);
	case KIND_ACCEPTED:
		return lead(s, *slot, control);
	case KIND_READ_INDEX_PROBE:
		return sign(ctx, hook, length, s, *slot, control);
	case KIND_CONFIRM:
		return answer_question(ctx, hook, length, s, *slot, control);
	case KIND_PROPOSE:
		return propose(ctx, hook, length, s, *slot, control);
	case KIND_CACHED_READ:
		return answer_read(ctx, hook, length, s, *slot);
	}
	return REASON_OTHER_KIND;
}

enum verdict {
	VERDICT_PASS,
	VERDICT_ANSWER,
	VERDICT_CONSUME,
};

/* The reason decides what happens to a packet, except that a silent entry has no reply. User space
 * treats a packet that is passed up like any other; it never implies that an op was acknowledged or
 * chosen. */
static __always_inline enum verdict verdict(enum reason reason, int silent)
{
	switch (reason) {
	case REASON_ACKED:
		return silent ? VERDICT_CONSUME : VERDICT_ANSWER;
	case REASON_REACKED:
	case REASON_READ_INDEX:
	case REASON_RECORDED:
	case REASON_READ_HIT:
		return VERDICT_ANSWER;
	case REASON_COUNTED:
	case REASON_REPEATED:
	case REASON_QUIET:
		return VERDICT_CONSUME;
	default:
		return VERDICT_PASS;
	}
}

static __always_inline enum verdict ingress(void *ctx, enum hook hook, __u32 length)
{
	__u32 slot = ELSEWHERE;
	int silent = 0;
	enum reason reason = handle(ctx, hook, length, &slot, &silent);

	count(slot, reason);
	return verdict(reason, silent);
}

SEC("xdp")
int anode_xdp(struct xdp_md *ctx)
{
	switch (ingress(ctx, HOOK_XDP, ctx->data_end - ctx->data)) {
	case VERDICT_ANSWER:
		return XDP_TX;
	case VERDICT_CONSUME:
		return XDP_DROP;
	default:
		return XDP_PASS;
	}
}

/* For tcx, TC_ACT_UNSPEC has the number and the meaning of TCX_NEXT: the next program in the chain
 * sees the packet. TC_ACT_SHOT is TCX_DROP. */
SEC("tcx/ingress")
int anode_ingress(struct __sk_buff *skb)
{
	/* The device may have moved the VLAN tag out of the packet, where the header checks do not
	 * see it. Length 0 makes them refuse the packet, as XDP refuses a tagged one. */
	switch (ingress(skb, HOOK_TC, skb->vlan_present ? 0 : skb->len)) {
	case VERDICT_ANSWER:
		return bpf_redirect(skb->ifindex, 0);
	case VERDICT_CONSUME:
		return TC_ACT_SHOT;
	default:
		return TC_ACT_UNSPEC;
	}
}

SEC("tcx/egress")
int anode_egress(struct __sk_buff *skb)
{
	__u32 slot = ELSEWHERE;
	enum reason reason = broadcast(skb, &slot);

	if (reason != REASON_NONE)
		count(slot, reason);
	return TC_ACT_UNSPEC;
}
