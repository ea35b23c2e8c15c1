// Package pathmtu finds out which datagrams the path to each peer carries, and cuts larger ones
// into pieces that it does carry. So nothing depends on IP fragments or on ICMP, which many
// networks drop (RFC 8899, RFC 8900).
//
// A peer gets datagrams of [Safe] bytes at first. It gets larger ones after it has answered a probe
// of that size. While large datagrams are sent, the size is probed again and again. It is given up
// if the peer answers small probes and no large one, so a dead peer costs no size.
//
// A peer that answers no probe at all gets its datagrams whole. So a member that is down does not
// limit the batches of its shard, which must fit the narrowest path.
//
// Probes and pieces have no MAC. The answer to a probe repeats a random number and is no larger
// than the probe. The frames in a datagram are verified after its pieces have been joined.
//
// The package has no clock, socket or goroutine, so that the simulator can run it.
package pathmtu
