package txn

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/codec"
)

// The bodies of puts and gets have codecs without reflection, which took an eighth of a server's
// CPU time. A field that is added to one of these types must be added here, too; the tests of
// package wire fail otherwise.

// AppendID appends the encoding of an ID, for codecs without reflection.
func AppendID(dst []byte, id *ID) []byte { return id.fields(codec.To(dst)) }

// DecodeID decodes the result of [AppendID].
func DecodeID(d *wire.Decoder, id *ID) { id.fields(codec.From(d)) }

// AppendWork appends the encoding of a Work, for codecs without reflection.
func AppendWork(dst []byte, w *Work) []byte { return w.fields(codec.To(dst)) }

// DecodeWork decodes the result of [AppendWork]. It reuses the lists of w.
func DecodeWork(d *wire.Decoder, w *Work) { w.fields(codec.From(d)) }

func (id *ID) fields(c codec.Coder) []byte {
	c.Struct(2)
	codec.Uint(&c, &id.Client)
	codec.Uint(&c, &id.Seq)
	return c.End()
}

func (p *Position) fields(c codec.Coder) []byte {
	c.Struct(2)
	codec.Uint(&c, &p.Op)
	codec.Uint(&c, &p.Index)
	return c.End()
}

func (r *Read) fields(c codec.Coder) []byte {
	c.Struct(3)
	c.Bytes(&r.Key)
	c.Bool(&r.Found)
	c.Nested(r.At.fields)
	return c.End()
}

func (r *Range) fields(c codec.Coder) []byte {
	c.Struct(3)
	c.Bytes(&r.Start)
	c.Bytes(&r.End)
	c.Nested(r.At.fields)
	return c.End()
}

func (w *Write) fields(c codec.Coder) []byte {
	c.Struct(6)
	c.Bytes(&w.Key)
	c.Bytes(&w.Value)
	c.Bool(&w.Delete)
	codec.Uint(&c, &w.Op)
	c.Bytes(&w.Old)
	codec.Int(&c, &w.Expiry)
	return c.End()
}

func (w *Work) fields(c codec.Coder) []byte {
	c.Struct(3)
	codec.List(&c, &w.Reads, (*Read).fields)
	codec.List(&c, &w.Ranges, (*Range).fields)
	codec.List(&c, &w.Writes, (*Write).fields)
	return c.End()
}

func (s *Submit) fields(c codec.Coder) []byte {
	optional := c.StructWithOptional(7, len(s.Parts) > 0, s.Credential != 0, s.Ownership != 0, s.Turn != 0, s.Unfinished != 0)
	c.Nested(s.ID.fields)
	codec.Uint(&c, &s.Session)
	codec.Uint(&c, &s.LowWater)
	c.Nested(s.Work.fields)
	codec.Int(&c, &s.After)
	c.Bool(&s.Stamped)
	c.Bool(&s.FullQuorum)
	if optional > 0 {
		c.Bytes((*[]byte)(&s.Parts))
	}
	if optional > 1 {
		codec.Uint(&c, &s.Credential)
	}
	if optional > 2 {
		codec.Uint(&c, &s.Ownership)
	}
	if optional > 3 {
		codec.Uint(&c, &s.Turn)
	}
	if optional > 4 {
		codec.Uint(&c, &s.Unfinished)
	}
	return c.End()
}

func (r *TxnReply) fields(c codec.Coder) []byte {
	optional := c.StructWithOptional(10, len(r.Denial) > 0, r.Blocked, r.Saves != 0, len(r.Hot) > 0, r.Stranded, r.Awaits != 0, r.Applied != 0)
	c.Nested(r.ID.fields)
	codec.Uint(&c, &r.Status)
	codec.Int(&c, &r.Time)
	c.Bytes(&r.Key)
	c.Bool(&r.Early)
	codec.Uint(&c, &r.Level)
	codec.Uint(&c, &r.Failure)
	c.IntList(&r.Sums)
	c.Bool(&r.Awaited)
	c.Bool(&r.Provisional)
	if optional > 0 {
		c.Bytes(&r.Denial)
	}
	if optional > 1 {
		c.Bool(&r.Blocked)
	}
	if optional > 2 {
		codec.Int(&c, &r.Saves)
	}
	if optional > 3 {
		c.Bytes(&r.Hot)
	}
	if optional > 4 {
		c.Bool(&r.Stranded)
	}
	if optional > 5 {
		codec.Uint(&c, &r.Awaits)
	}
	if optional > 6 {
		codec.Uint(&c, &r.Applied)
	}
	return c.End()
}

func (r *ValidateRequest) fields(c codec.Coder) []byte {
	optional := c.StructWithOptional(2, r.Ownership != 0, r.Asks, r.Restore != 0, r.Interim, r.After != 0, r.Until)
	codec.Uint(&c, &r.Nonce)
	c.Nested(r.Work.fields)
	if optional > 0 {
		codec.Uint(&c, &r.Ownership)
	}
	if optional > 1 {
		c.Bool(&r.Asks)
	}
	if optional > 2 {
		codec.Uint(&c, &r.Restore)
	}
	if optional > 3 {
		c.Bool(&r.Interim)
	}
	if optional > 4 {
		codec.Int(&c, &r.After)
	}
	if optional > 5 {
		c.Bool(&r.Until)
	}
	return c.End()
}

func (r *ValidateReply) fields(c codec.Coder) []byte {
	optional := c.StructWithOptional(3, len(r.Terms) > 0, r.Clock != 0)
	codec.Uint(&c, &r.Nonce)
	c.Bool(&r.Valid)
	c.Bytes(&r.Key)
	if optional > 0 {
		c.Bytes(&r.Terms)
	}
	if optional > 1 {
		codec.Int(&c, &r.Clock)
	}
	return c.End()
}
