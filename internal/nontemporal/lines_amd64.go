//go:build !race

package nontemporal

// copyLines fills dst, which consists of whole cache lines, from src of the same length.
//
//go:noescape
func copyLines(dst, src []byte)
