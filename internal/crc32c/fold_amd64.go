package crc32c

import "golang.org/x/sys/cpu"

var canFold = cpu.X86.HasAVX512F && cpu.X86.HasAVX512VPCLMULQDQ

// fold fills short with bytes that leave the same remainder as p, when the first four bytes of p
// are XORed with state. The length of p is a multiple of stride, and not 0.
//
//go:noescape
func fold(short *[stride]byte, state uint32, p []byte)
