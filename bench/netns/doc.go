// Package netns runs a cluster on one machine, with each node in a network namespace of its own:
//
//	            hub: br0
//	 ┌────────┬────┴───┬─────────┐
//	eth0     eth0     eth0      eth0
//	n0       n1       n2 …      clients
//	10.77.0.10  .11   .12       10.77.0.100
//
// The nodes are processes of the product's binary. The clients and the bridge have namespaces, too.
// So the lab uses nothing of the machine's own network, and is independent of its addresses and its
// firewall. The namespaces have names, for use with ip netns.
//
// That is the network [Plain]. Others have a router, other MTUs or IPv6, see [Network].
//
// A lab records what it consists of before it creates anything, so [Down] can remove it even if its
// owner was killed.
//
// A lab can cause faults:
//
//   - [Lab.Kill], [Lab.Pause], [Lab.Wipe] and [Lab.Start] act on nodes.
//   - [Lab.CutOff], [Lab.Cut] and [Lab.Split] separate nodes from each other. The bridge drops
//     their packets, before a node's kernel programs see them.
//   - [Lab.Faults] drops, corrupts, duplicates, replays and delays packets at the ports of the
//     bridge, by kind of frame and by direction.
//
// Machines can come and go: [Lab.Enlist] and [Lab.Retire] use and free spare hosts, [Lab.Move] and
// [Lab.Swap] change addresses, and [Lab.ServeNames] gives hosts names that follow their addresses.
//
// [Lab.Delay] adds a fixed delay to all packets, as if the hosts were far from each other.
// [DelayPairs] has one for each pair of hosts.
//
// [Measure] compares a cluster with offloads to the same cluster without them.
//
// ARP and TCP are never corrupted, and at most 8,192 packets wait because of a fault.
package netns
