package txn

import "github.com/anodekv/anode/paxos/wire"

// The bodies of puts and gets have codecs without reflection, which took an eighth of a server's
// CPU time. A field that is added to one of these types must be added here, too; the tests of
// package wire fail otherwise.

// AppendID appends the encoding of an ID, for codecs without reflection.
func AppendID(dst []byte, id *ID) []byte {
	dst = wire.AppendStruct(dst, 2)
	dst = wire.AppendUint(dst, uint64(id.Client))
	return wire.AppendUint(dst, id.Seq)
}

// DecodeID decodes the result of [AppendID].
func DecodeID(d *wire.Decoder, id *ID) {
	n := d.Struct()
	if n > 0 {
		id.Client = ClientID(d.Uint(64))
	}
	if n > 1 {
		id.Seq = d.Uint(64)
	}
	d.End(n, 2)
}

func appendPosition(dst []byte, p *Position) []byte {
	dst = wire.AppendStruct(dst, 2)
	dst = wire.AppendUint(dst, uint64(p.Op))
	return wire.AppendUint(dst, uint64(p.Index))
}

func decodePosition(d *wire.Decoder, p *Position) {
	n := d.Struct()
	if n > 0 {
		p.Op = wire.Op(d.Uint(64))
	}
	if n > 1 {
		p.Index = uint32(d.Uint(32))
	}
	d.End(n, 2)
}

func appendRead(dst []byte, r *Read) []byte {
	dst = wire.AppendStruct(dst, 3)
	dst = wire.AppendBytes(dst, r.Key)
	dst = wire.AppendBool(dst, r.Found)
	return appendPosition(dst, &r.At)
}

func decodeRead(d *wire.Decoder, r *Read) {
	n := d.Struct()
	if n > 0 {
		r.Key = d.Bytes()
	}
	if n > 1 {
		r.Found = d.Bool()
	}
	if n > 2 {
		decodePosition(d, &r.At)
	}
	d.End(n, 3)
}

func appendRange(dst []byte, r *Range) []byte {
	dst = wire.AppendStruct(dst, 3)
	dst = wire.AppendBytes(dst, r.Start)
	dst = wire.AppendBytes(dst, r.End)
	return appendPosition(dst, &r.At)
}

func decodeRange(d *wire.Decoder, r *Range) {
	n := d.Struct()
	if n > 0 {
		r.Start = d.Bytes()
	}
	if n > 1 {
		r.End = d.Bytes()
	}
	if n > 2 {
		decodePosition(d, &r.At)
	}
	d.End(n, 3)
}

func appendWrite(dst []byte, w *Write) []byte {
	dst = wire.AppendStruct(dst, 6)
	dst = wire.AppendBytes(dst, w.Key)
	dst = wire.AppendBytes(dst, w.Value)
	dst = wire.AppendBool(dst, w.Delete)
	dst = wire.AppendUint(dst, uint64(w.Op))
	dst = wire.AppendBytes(dst, w.Old)
	return wire.AppendInt(dst, int64(w.Expiry))
}

func decodeWrite(d *wire.Decoder, w *Write) {
	n := d.Struct()
	if n > 0 {
		w.Key = d.Bytes()
	}
	if n > 1 {
		w.Value = d.Bytes()
	}
	if n > 2 {
		w.Delete = d.Bool()
	}
	if n > 3 {
		w.Op = Operation(d.Uint(8))
	}
	if n > 4 {
		w.Old = d.Bytes()
	}
	if n > 5 {
		w.Expiry = Expiry(d.Int())
	}
	d.End(n, 6)
}

// AppendWork appends the encoding of a Work, for codecs without reflection.
func AppendWork(dst []byte, w *Work) []byte {
	dst = wire.AppendStruct(dst, 3)
	dst = wire.AppendList(dst, w.Reads, appendRead)
	dst = wire.AppendList(dst, w.Ranges, appendRange)
	return wire.AppendList(dst, w.Writes, appendWrite)
}

// DecodeWork decodes the result of [AppendWork]. It reuses the lists of w.
func DecodeWork(d *wire.Decoder, w *Work) {
	n := d.Struct()
	if n > 0 {
		w.Reads = wire.DecodeList(d, w.Reads, decodeRead)
	}
	if n > 1 {
		w.Ranges = wire.DecodeList(d, w.Ranges, decodeRange)
	}
	if n > 2 {
		w.Writes = wire.DecodeList(d, w.Writes, decodeWrite)
	}
	d.End(n, 3)
}

func appendSubmit(dst []byte, s *Submit) []byte {
	dst = wire.AppendStruct(dst, 7)
	dst = AppendID(dst, &s.ID)
	dst = wire.AppendUint(dst, uint64(s.Session))
	dst = wire.AppendUint(dst, s.LowWater)
	dst = AppendWork(dst, &s.Work)
	dst = wire.AppendInt(dst, int64(s.After))
	dst = wire.AppendBool(dst, s.Stamped)
	return wire.AppendBool(dst, s.FullQuorum)
}

func decodeSubmit(d *wire.Decoder, s *Submit) {
	n := d.Struct()
	if n > 0 {
		DecodeID(d, &s.ID)
	}
	if n > 1 {
		s.Session = wire.Op(d.Uint(64))
	}
	if n > 2 {
		s.LowWater = d.Uint(64)
	}
	if n > 3 {
		DecodeWork(d, &s.Work)
	}
	if n > 4 {
		s.After = Timestamp(d.Int())
	}
	if n > 5 {
		s.Stamped = d.Bool()
	}
	if n > 6 {
		s.FullQuorum = d.Bool()
	}
	d.End(n, 7)
}

func appendTxnReply(dst []byte, r *TxnReply) []byte {
	dst = wire.AppendStruct(dst, 10)
	dst = AppendID(dst, &r.ID)
	dst = wire.AppendUint(dst, uint64(r.Status))
	dst = wire.AppendInt(dst, int64(r.Time))
	dst = wire.AppendBytes(dst, r.Key)
	dst = wire.AppendBool(dst, r.Early)
	dst = wire.AppendUint(dst, uint64(r.Level))
	dst = wire.AppendUint(dst, uint64(r.Failure))
	dst = wire.AppendList(dst, r.Sums, func(dst []byte, n *int64) []byte { return wire.AppendInt(dst, *n) })
	dst = wire.AppendBool(dst, r.Awaited)
	return wire.AppendBool(dst, r.Provisional)
}

func decodeTxnReply(d *wire.Decoder, r *TxnReply) {
	n := d.Struct()
	if n > 0 {
		DecodeID(d, &r.ID)
	}
	if n > 1 {
		r.Status = Status(d.Uint(8))
	}
	if n > 2 {
		r.Time = Timestamp(d.Int())
	}
	if n > 3 {
		r.Key = d.Bytes()
	}
	if n > 4 {
		r.Early = d.Bool()
	}
	if n > 5 {
		r.Level = wire.Level(d.Uint(16))
	}
	if n > 6 {
		r.Failure = Failure(d.Uint(8))
	}
	if n > 7 {
		r.Sums = wire.DecodeList(d, r.Sums, func(d *wire.Decoder, n *int64) { *n = d.Int() })
	}
	if n > 8 {
		r.Awaited = d.Bool()
	}
	if n > 9 {
		r.Provisional = d.Bool()
	}
	d.End(n, 10)
}

func appendReadRequest(dst []byte, r *ReadRequest) []byte {
	dst = wire.AppendStruct(dst, 7)
	dst = wire.AppendUint(dst, r.Nonce)
	dst = wire.AppendList(dst, r.Keys, wire.AppendElem)
	dst = wire.AppendBool(dst, r.Linearizable)
	dst = wire.AppendInt(dst, int64(r.Time))
	dst = wire.AppendBool(dst, r.TimeOfDay)
	dst = wire.AppendBool(dst, r.ForUpdate)
	return wire.AppendInt(dst, int64(r.Age))
}

func decodeReadRequest(d *wire.Decoder, r *ReadRequest) {
	n := d.Struct()
	if n > 0 {
		r.Nonce = d.Uint(64)
	}
	if n > 1 {
		r.Keys = wire.DecodeList(d, r.Keys, wire.DecodeElem)
	}
	if n > 2 {
		r.Linearizable = d.Bool()
	}
	if n > 3 {
		r.Time = Timestamp(d.Int())
	}
	if n > 4 {
		r.TimeOfDay = d.Bool()
	}
	if n > 5 {
		r.ForUpdate = d.Bool()
	}
	if n > 6 {
		r.Age = wire.Duration(d.Int())
	}
	d.End(n, 7)
}

func appendValue(dst []byte, v *Value) []byte {
	dst = wire.AppendStruct(dst, 4)
	dst = wire.AppendBool(dst, v.Found)
	dst = appendPosition(dst, &v.At)
	dst = wire.AppendBytes(dst, v.Value)
	return wire.AppendInt(dst, int64(v.Expires))
}

func decodeValue(d *wire.Decoder, v *Value) {
	n := d.Struct()
	if n > 0 {
		v.Found = d.Bool()
	}
	if n > 1 {
		decodePosition(d, &v.At)
	}
	if n > 2 {
		v.Value = d.Bytes()
	}
	if n > 3 {
		v.Expires = Timestamp(d.Int())
	}
	d.End(n, 4)
}

func appendReadReply(dst []byte, r *ReadReply) []byte {
	dst = wire.AppendStruct(dst, 4)
	dst = wire.AppendUint(dst, r.Nonce)
	dst = wire.AppendList(dst, r.Values, appendValue)
	dst = wire.AppendUint(dst, uint64(r.Applied))
	return wire.AppendUint(dst, uint64(r.Changed))
}

func decodeReadReply(d *wire.Decoder, r *ReadReply) {
	n := d.Struct()
	if n > 0 {
		r.Nonce = d.Uint(64)
	}
	if n > 1 {
		r.Values = wire.DecodeList(d, r.Values, decodeValue)
	}
	if n > 2 {
		r.Applied = wire.Op(d.Uint(64))
	}
	if n > 3 {
		r.Changed = wire.Op(d.Uint(64))
	}
	d.End(n, 4)
}
