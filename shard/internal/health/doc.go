// Package health finds the problems of a node, and logs them.
//
// A node asks each of its replicas one question, and collects the answers in a [Node]. Its status,
// its metrics and its problems are all made from that, so they agree with each other.
package health
