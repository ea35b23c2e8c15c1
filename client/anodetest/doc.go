// Package anodetest starts a cluster inside a test, for programs that use package client:
//
//	func TestTransfer(t *testing.T) {
//		db := anodetest.Start(t).Open(t)
//		...
//	}
//
// The cluster consists of complete nodes, which run in the test's process and communicate by UDP on
// the loopback interface. They have the default settings durability: sync and commit: tapir. The
// cluster needs no root privileges, and its files are in a temporary directory until the test ends.
//
// A test can kill and restart nodes, cause an outage, cut off one client or one shard, and lose
// answers, to see how a program copes with failures. Time is real, so give keys a short time to
// live.
package anodetest
