//go:build !linux

package process

import "context"

// GrowHeap does nothing: only Linux lets a process choose huge pages.
func GrowHeap(int, func() bool) {}

// useHugePages does nothing, either.
func useHugePages(context.Context, string, func() bool) {}
