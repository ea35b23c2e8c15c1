package status

import "github.com/anodekv/anode/internal/wire"

// Client is the load that a user at a host has made lately. The figures come from samples.
type Client struct {
	// An empty Host stands for the other hosts of the user.
	User, Host string
	// Requests and Bytes are for one second. Waited is how long other requests wait for its
	// transactions in that time, all together.
	Requests, Bytes uint64
	Waited          wire.Duration
}

// BusyKey is a key that was often read or written lately, or its first 128 bytes.
type BusyKey struct {
	Key       []byte
	Shard     uint32
	PerSecond uint64
}
