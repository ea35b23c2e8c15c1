package twopc

import (
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
)

// These messages are encoded and decoded by hand, because reflection took a third of the time of a
// commit. If you add a field to one of these types, add it here, too. The tests of package wire
// fail until you do.

func appendMember(dst []byte, m *Member) []byte {
	dst = wire.AppendStruct(dst, 3)
	dst = wire.AppendUint(dst, uint64(m.Group))
	dst = wire.AppendUint(dst, uint64(m.Generation))
	return wire.AppendUint(dst, uint64(m.Session))
}

func decodeMember(d *wire.Decoder, m *Member) {
	n := d.Struct()
	if n > 0 {
		m.Group = wire.GroupID(d.Uint(32))
	}
	if n > 1 {
		m.Generation = wire.Generation(d.Uint(16))
	}
	if n > 2 {
		m.Session = wire.Op(d.Uint(64))
	}
	d.End(n, 3)
}

func appendHashes(dst []byte, h *SecretHashes) []byte {
	dst = wire.AppendStruct(dst, 2)
	dst = wire.AppendBytes(dst, h.Commit[:])
	return wire.AppendBytes(dst, h.Abort[:])
}

func decodeHashes(d *wire.Decoder, h *SecretHashes) {
	n := d.Struct()
	if n > 0 {
		d.Fixed(h.Commit[:])
	}
	if n > 1 {
		d.Fixed(h.Abort[:])
	}
	d.End(n, 2)
}

func appendPrepare(dst []byte, p *Prepare) []byte {
	dst = wire.AppendStruct(dst, 8)
	dst = txn.AppendID(dst, &p.ID)
	dst = wire.AppendUint(dst, p.LowWater)
	dst = wire.AppendList(dst, p.Members, appendMember)
	dst = txn.AppendWork(dst, &p.Work)
	dst = appendHashes(dst, &p.Secrets)
	dst = wire.AppendInt(dst, int64(p.After))
	dst = wire.AppendBool(dst, p.Stamped)
	return wire.AppendBool(dst, p.Provisional)
}

func decodePrepare(d *wire.Decoder, p *Prepare) {
	n := d.Struct()
	if n > 0 {
		txn.DecodeID(d, &p.ID)
	}
	if n > 1 {
		p.LowWater = d.Uint(64)
	}
	if n > 2 {
		p.Members = wire.DecodeList(d, p.Members, decodeMember)
	}
	if n > 3 {
		txn.DecodeWork(d, &p.Work)
	}
	if n > 4 {
		decodeHashes(d, &p.Secrets)
	}
	if n > 5 {
		p.After = txn.Timestamp(d.Int())
	}
	if n > 6 {
		p.Stamped = d.Bool()
	}
	if n > 7 {
		p.Provisional = d.Bool()
	}
	d.End(n, 8)
}

func appendCommit(dst []byte, c *Commit) []byte {
	dst = wire.AppendStruct(dst, 3)
	dst = txn.AppendID(dst, &c.ID)
	dst = wire.AppendInt(dst, int64(c.Time))
	return wire.AppendBytes(dst, c.Secret[:])
}

func decodeCommit(d *wire.Decoder, c *Commit) {
	n := d.Struct()
	if n > 0 {
		txn.DecodeID(d, &c.ID)
	}
	if n > 1 {
		c.Time = txn.Timestamp(d.Int())
	}
	if n > 2 {
		d.Fixed(c.Secret[:])
	}
	d.End(n, 3)
}
