package model

import (
	"encoding/binary"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/readcache"
	"github.com/anodekv/anode/internal/wire/seal"
)

// reader is what a slot needs to answer reads.
type reader struct {
	generation readcache.Generation // 0 is none
	times      readcache.Times
	config     Config
}

// BeginReads lets the programs answer reads, with the entries of a new generation.
func (s *Slot) BeginReads(c Config) (*readcache.Table, readcache.Generation) {
	m := s.machine
	if m.table == nil {
		index, ring := make([]readcache.Line, m.TableLines/readcache.LinesPerBucket), make([]readcache.Line, m.TableLines)
		m.table = readcache.NewTable(index, ring, &readcache.Header{Key: m.TableKey})
	}
	s.reader = reader{generation: m.table.NewGeneration(), config: c}
	return m.table, s.reader.generation
}

// ExtendReads sets the deadlines of the reads, and the clocks for their answers.
func (s *Slot) ExtendReads(t readcache.Times) { s.reader.times = t }

// EndReads ends the generation of the reads.
func (s *Slot) EndReads() { s.reader.generation = 0 }

// read answers a client's read, in the order that bpf/src/read.h describes. [Machine.Between] runs
// between the search for the entry and its copy, and [Machine.Behind] after the copy.
func (s *Slot) read(d *datagram) (Reason, []byte) {
	m, generation := s.machine, s.reader.generation
	if generation == 0 {
		return ReasonReadFenced, nil
	}
	now := m.Now
	request, reason := s.checkRead(d)
	if reason == ReasonNone {
		reason = s.reader.checkDeadlines(request.Head, now)
	}
	if reason != ReasonNone {
		return reason, nil
	}
	at, found := m.table.Find(readcache.Name{Tag: request.Tag, Generation: generation, Credential: uint64(request.ticket.Credential)})
	if !found {
		return ReasonReadAbsent, nil
	}
	m.between()
	sealed := m.table.Copy(nil, at)
	switch {
	case !m.table.Holds(at):
		return ReasonReadAbsent, nil
	case readcache.Sampled(request.Nonce):
		return ReasonReadSampled, nil
	}
	answer := s.cachedReply(d, &request, sealed, now)
	if len(answer) > int(request.Limit) || len(answer) > s.reader.config.AnswerBytes {
		return ReasonReadTooLarge, nil
	}
	m.behind()
	if s.reader.generation != generation {
		return ReasonReadFenced, nil
	}
	m.Salt++
	return ReasonReadHit, answer
}

// readRequest is a read that has passed the checks. Its tag has no mask.
type readRequest struct {
	readcache.Head
	ticket wire.Ticket // zero in plaintext
	key    wire.Key    // of its MAC
}

func (s *Slot) checkRead(d *datagram) (r readRequest, reason Reason) {
	c, sealed := &s.reader.config, d.flags == encrypted
	switch {
	case d.Cluster != c.Cluster:
		return r, ReasonWrongCluster
	case d.hardware != c.Hardware:
		return r, ReasonWrongDestination
	case d.Sender != wire.ClientSender:
		return r, ReasonWrongSender
	case d.length < readcache.HeadBytes, sealed && d.length < readcache.HeadBytes+seal.ClientOverhead:
		return r, ReasonLength
	case d.length > MaxBody:
		return r, ReasonTooLarge
	case sealed != (c.NoteMaster != wire.Key{}):
		return r, ReasonWrongMAC
	}
	body := slices.Clone(d.frame[wire.HeaderSize:])
	r.key = c.ClientKey
	if sealed {
		ticket, le := body[readcache.HeadBytes:], binary.LittleEndian
		r.ticket = wire.Ticket{Credential: wire.CredentialID(le.Uint64(ticket)), Random: le.Uint64(ticket[8:])}
		r.key = seal.NoteKey(seal.TicketKey(c.NoteMaster, r.ticket), c.Bootstrap)
		seal.MaskTag(r.key, body)
	}
	r.Head, _, _ = readcache.ParseHead(body)
	proofs := wire.NewAddressProofs(c.ProofKey)
	switch {
	case !verify(r.key, d):
		return r, ReasonWrongMAC
	case d.Chosen != proofs.InStep(d.from, s.reader.times.ProofStep):
		return r, ReasonReadOldProof
	}
	return r, ReasonNone
}

func (r *reader) checkDeadlines(head readcache.Head, now wire.Time) Reason {
	switch {
	case now >= r.times.Until:
		return ReasonReadLate
	case !head.Asks && now >= r.times.Lease:
		return ReasonReadNoLease
	}
	return ReasonNone
}

// cachedReply returns the frame with a sealed answer.
func (s *Slot) cachedReply(d *datagram, r *readRequest, sealed []byte, now wire.Time) []byte {
	c := &s.reader.config
	h := wire.Header{Kind: wire.KindCachedReply, Flags: wire.Flags(d.flags), View: c.View, Chosen: d.Chosen,
		Op: wire.Op(int64(now) + s.reader.times.WallAhead)}
	body := readcache.AppendAnswer(nil, r.Nonce, s.machine.Salt, sealed)
	if d.flags == encrypted {
		seal.MaskAnswer(r.key, body)
		body = append(body, d.frame[wire.HeaderSize+readcache.HeadBytes:][:seal.SignedOverhead]...)
	}
	return c.answerFrame(s.key, r.key, h, body)
}
