//go:build !amd64

package crc32c

var canFold = false

func fold(*[stride]byte, uint32, []byte) { panic("crc32c: this processor cannot fold") }
