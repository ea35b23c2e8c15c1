package twopc

import (
	"github.com/anodekv/anode/internal/wire/codec"
	"github.com/anodekv/anode/txn"
)

// These messages have codecs without reflection, which took a third of the time of a commit. If you
// add a field to one of these types, add it here, too. The tests of package wire fail until you do.

func (m *Member) fields(c codec.Coder) []byte {
	c.Struct(3)
	codec.Uint(&c, &m.Shard)
	codec.Uint(&c, &m.Generation)
	codec.Uint(&c, &m.Session)
	return c.End()
}

func (h *SecretHashes) fields(c codec.Coder) []byte {
	c.Struct(2)
	c.Fixed(h.Commit[:])
	c.Fixed(h.Abort[:])
	return c.End()
}

func (p *Prepare) fields(c codec.Coder) []byte {
	optional := c.StructWithOptional(8, len(p.Parts) > 0, p.Credential != 0, p.Ownership != 0, p.Turn != 0, p.Unfinished != 0, p.Last != 0, p.Awaited,
		p.Withdrawal != SecretHash{})
	codec.With(&c, &p.ID, txn.AppendID, txn.DecodeID)
	codec.Uint(&c, &p.LowWater)
	codec.List(&c, &p.Members, (*Member).fields)
	codec.With(&c, &p.Work, txn.AppendWork, txn.DecodeWork)
	c.Nested(p.Secrets.fields)
	codec.Int(&c, &p.After)
	c.Bool(&p.Stamped)
	c.Bool(&p.Provisional)
	if optional > 0 {
		c.Bytes((*[]byte)(&p.Parts))
	}
	if optional > 1 {
		codec.Uint(&c, &p.Credential)
	}
	if optional > 2 {
		codec.Uint(&c, &p.Ownership)
	}
	if optional > 3 {
		codec.Uint(&c, &p.Turn)
	}
	if optional > 4 {
		codec.Uint(&c, &p.Unfinished)
	}
	if optional > 5 {
		codec.Int(&c, &p.Last)
	}
	if optional > 6 {
		c.Bool(&p.Awaited)
	}
	if optional > 7 {
		c.Fixed(p.Withdrawal[:])
	}
	return c.End()
}

func (m *Commit) fields(c codec.Coder) []byte {
	optional := c.StructWithOptional(3, m.Credential != 0)
	codec.With(&c, &m.ID, txn.AppendID, txn.DecodeID)
	codec.Int(&c, &m.Time)
	c.Fixed(m.Secret[:])
	if optional > 0 {
		codec.Uint(&c, &m.Credential)
	}
	return c.End()
}

func (m *Resolve) fields(c codec.Coder) []byte {
	optional := c.StructWithOptional(3, m.Credential != 0, m.Ownership != 0, m.Undecidable, m.Bind, m.Withdraw != Secret{})
	codec.With(&c, &m.ID, txn.AppendID, txn.DecodeID)
	codec.Uint(&c, &m.Session)
	c.Bool(&m.Freeze)
	if optional > 0 {
		codec.Uint(&c, &m.Credential)
	}
	if optional > 1 {
		codec.Uint(&c, &m.Ownership)
	}
	if optional > 2 {
		c.Bool(&m.Undecidable)
	}
	if optional > 3 {
		c.Bool(&m.Bind)
	}
	if optional > 4 {
		c.Fixed(m.Withdraw[:])
	}
	return c.End()
}
