//go:build !linux

package client

// Without a way to yield, polling would keep the nodes from the processor.
const canYield = false

func yieldThread() {}
