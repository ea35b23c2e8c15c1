//go:build !amd64 || race

package nontemporal

// copyLines is an ordinary copy. The race detector would not see one in assembly.
func copyLines(dst, src []byte) { copy(dst, src) }

func copyAndSumFirst(_, _ []byte, _ []uint32) int { return 0 }
