// Package hostile generates the packets of an attacker who can send to the replicas' network, but
// has no key: forged, damaged and replayed packets. Tests of the programs and of their model use
// it. They must accept none of these packets.
//
// The attacker has recorded all earlier traffic of the shard, so packets of older views and earlier
// incarnations have a valid MAC. Some other packets have a valid MAC, too, although no attacker
// could compute it: no check may rely on another check.
package hostile
