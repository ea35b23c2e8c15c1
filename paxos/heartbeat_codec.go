package paxos

import "github.com/anodekv/anode/internal/coder"

// Heartbeats and echoes have codecs without reflection, because a node has hundreds of them each
// second for each shard. A field that is added to one of these types must be added here, too.

func (h *Heartbeat) fields(c coder.Coder) []byte {
	c.Struct(7)
	coder.Uint(&c, &h.Nonce)
	coder.Uint(&c, &h.Start)
	coder.UintList(&c, &h.Vector)
	coder.UintList(&c, &h.Claims)
	coder.Int(&c, &h.Wall)
	coder.Uint(&c, &h.Write)
	coder.Int(&c, &h.Patience)
	return c.End()
}

func (e *Echo) fields(c coder.Coder) []byte {
	c.Struct(7)
	coder.Uint(&c, &e.Nonce)
	coder.Int(&c, &e.Lease)
	coder.Int(&c, &e.Wall)
	coder.Int(&c, &e.MemoryLimit)
	coder.Uint(&c, &e.Level)
	c.Bool(&e.Async)
	coder.Uint(&c, &e.OnDisk)
	return c.End()
}
