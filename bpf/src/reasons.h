/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The result of a program for a packet, counted per slot. The reason decides what happens to
 * the packet, see verdict() in anode.bpf.c. Package bpf names the reasons for metrics; a test
 * compares names and numbers. */
#pragma once

enum reason {
	REASON_NONE, /* no decision yet; never counted */

	/* Passed up: not a packet that the programs handle. */
	REASON_FOREIGN,    /* not a UDP datagram with an anode frame */
	REASON_OPTIONS,    /* IP options, or an extension header of IPv6 */
	REASON_FRAGMENT,   /* a fragment of a larger datagram */
	REASON_NO_SLOT,    /* no slot for this address, port and shard */
	REASON_LENGTH,     /* the payload is not exactly one frame */
	REASON_MALFORMED,  /* wrong version, flags or reserved bits */
	REASON_OTHER_KIND, /* a kind, or a valid flag, that the programs do not handle */
	REASON_FENCED,     /* the slot is not armed */

	/* Passed up: a check of sender, destination or content failed. */
	REASON_WRONG_CLUSTER,
	REASON_WRONG_VIEW,
	REASON_WRONG_DESTINATION, /* another hardware address, or the slot belongs to another replica now */
	REASON_WRONG_SENDER,      /* not the leader, not another member of the shard, or not a client */
	REASON_WRONG_SOURCE,      /* not the address of the member that the frame names */
	REASON_WRONG_INCARNATION,
	REASON_WRONG_MAC,
	REASON_UNREADABLE, /* the kernel did not return the packet's bytes */

	/* Passed up by a follower. */
	REASON_TOO_LARGE,
	REASON_OP_RANGE, /* op 0, or too large for a state word; a probe that has an op */
	REASON_GAP,
	REASON_LOG_FULL, /* user space has not read the record that the op would replace */
	REASON_NO_LOG,
	REASON_CONTENDED, /* too many other CPUs changed the same cell */
	REASON_RACED,     /* the state word changed between check and claim */
	REASON_CONFLICT,  /* a recorded proposal has one of the cells */

	/* A follower replied, or tried to. */
	REASON_ACKED,      /* stored; the reply to a later entry stands for that to a silent one */
	REASON_REACKED,    /* the op was stored before */
	REASON_READ_INDEX, /* a read-index probe, or a client's question for the view */
	REASON_RECORDED,   /* a proposal */
	REASON_UNANSWERED, /* no memory for the reply; the packet is passed up, and the process answers it */

	/* Passed up by a leader. */
	REASON_ABOVE_LAST, /* acknowledges an op that was never sent */
	REASON_OLD_CELL,   /* the leader's generation has ended */
	REASON_CHOSEN,     /* raises the chosen op */
	REASON_ALWAYS,     /* does not raise the chosen op, but user space wants all */

	/* Consumed by a leader. */
	REASON_COUNTED,  /* recorded in its cell */
	REASON_REPEATED, /* not above its cell */
	REASON_QUIET,    /* raises the chosen op, but user space is awake and reads it */

	/* Broadcast. The first two count datagrams, the others copies. */
	REASON_BROADCAST,
	REASON_SEGMENTED, /* several datagrams in one packet (GSO) that are no GSO batch; sent unchanged */
	REASON_CLONED,
	REASON_NO_NEIGHBOUR, /* hardware address unknown: no copy was made */
	REASON_CLONE_FAILED,

	/* A client's read at a leader. The first is answered, and the others are passed up. */
	REASON_READ_HIT,
	REASON_READ_ABSENT,    /* the table has no entry for this key and credential */
	REASON_READ_SAMPLED,   /* it has one; the process answers a sample of the hits */
	REASON_READ_FENCED,    /* the replica has no generation, or that has just ended */
	REASON_READ_LATE,      /* the process has not extended the deadline */
	REASON_READ_NO_LEASE,  /* the client does not ask the followers, and the leader has no lease */
	REASON_READ_OLD_PROOF, /* the proof of the client's address is not the present one */
	REASON_READ_TOO_LARGE, /* the answer exceeds a packet to the client */

	REASONS
};
