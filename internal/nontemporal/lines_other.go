//go:build !amd64 || race

package nontemporal

// copyLines is an ordinary copy. The race detector would not see one in assembly.
func copyLines(dst, src []byte) { copy(dst, src) }
