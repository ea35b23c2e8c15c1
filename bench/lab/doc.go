// Package lab has the earlier names of package bench/lab/netns.
//
// Deprecated: Use github.com/anodekv/anode/bench/lab/netns.
package lab
