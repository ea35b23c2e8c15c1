package leader

import (
	"bytes"
	"cmp"
	"math"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/concurrency"
	"github.com/anodekv/anode/txn/mvcc"
	"github.com/anodekv/anode/txn/mvcc/prefetch"
	"github.com/anodekv/anode/txn/participant"
)

const (
	// pageBytes is the size of an answer without pairs, with the longest Next. pairBytes is what
	// the encoding adds to a pair.
	pageBytes = txn.MaxBoundBytes + 64
	pairBytes = 27
)

// scanQuery asks for a page of a range.
type scanQuery struct{ txn.ScanRequest }

func (l *Leader) scan(from wire.Caller, body []byte) {
	q := new(scanQuery)
	err := txn.ScanRequestBody.Decode(body, &q.ScanRequest)
	r := l.newRead(readID{wire.KindScan, from, q.Nonce}, q)
	if err != nil {
		l.refuseRead(r, participant.Malformed("%v", err))
		return
	}
	r.Time, r.TimeOfDay = q.Time, q.TimeOfDay
	r.Envelope = txn.Envelope{Ownership: q.Ownership, Restore: q.Restore, Asks: q.Asks, Small: q.Small}
	var bad *txn.Refusal
	if err := txn.CheckBounds(q.Start, q.End); err != nil {
		bad = participant.RefusalOf(err)
	}
	if len(q.Equal) > txn.MaxEqualBytes {
		bad = participant.Malformed("a scan can look for a value of at most %d bytes", txn.MaxEqualBytes)
	}
	q.Linearizable = q.Linearizable && q.Time == 0 && !q.Copy
	if q.Copy && bad == nil {
		r.Time = 0 // a copy waits for no clock
		l.answerOrWait(r, nil)
		return
	}
	l.admitRead(r, bad, q.Linearizable)
}

func (q *scanQuery) denial(r *read, user *perm.Record) (key []byte, why string) {
	if q.Copy && !user.IsAdmin() {
		return nil, user.Denial("read the copy of a replica")
	}
	if q.showsKeys(r) && !user.MayReadRange(q.Start, q.End) {
		return q.Start, user.RangeDenial(q.Start, q.End)
	}
	return nil, ""
}

// showsKeys is false for an empty range, with which clients ask for the shard's time.
func (q *scanQuery) showsKeys(*read) bool { return len(q.End) == 0 || !bytes.Equal(q.Start, q.End) }

func (q *scanQuery) checkSlots(l *Leader, r *read) *txn.Refusal {
	if q.Copy {
		return nil
	}
	return l.mover.CheckRead(r.Ownership, r.Time, nil, nil)
}

func (q *scanQuery) awaits(order *concurrency.Manager, _ *read) uint64 {
	return order.Promised(nil, &txn.Work{Ranges: []txn.Range{{Start: q.Start, End: q.End}}})
}

func (q *scanQuery) size(*read) txn.Size {
	return txn.Size{Entries: 1, KeyBytes: len(q.Start) + len(q.End) + len(q.Equal)}
}

// answer answers with a page. If a prepared transaction writes the very first key, so that the page
// would be empty, the scan waits for the outcome.
func (q *scanQuery) answer(l *Leader, r *read, w *waiter) {
	q.Linearizable = q.Linearizable || r.fast // the client's question to the followers confirms it
	page, blocked := l.page(&q.ScanRequest)
	defer l.pool.putPairs(page.Pairs)
	if blocked != nil {
		l.waitRead(r, w, concurrency.Event{Cause: concurrency.Key, Key: blocked})
		return
	}
	size := sizeOf(page.Pairs)
	if !l.admitAnswer(r, w, size) {
		return
	}
	l.keepLast(0)
	if l.shard.NotDurable.Has(page.Changed) {
		page.Changed = math.MaxUint64 // so the page saves no validation
	}
	if q.Time == 0 && !q.Copy {
		page.Written, page.Clock = trueFromTo(l.state, page.Written)
	} else {
		page.Written, page.Changed = 0, 0
	}
	page.Terms = l.fast.terms(r)
	l.traffic.countAnswer(r.kind, l.now.Sub(r.since))
	l.reply(r.from, wire.KindScanReply, l.replies.appendSized(size+len(page.Next), func(to []byte) []byte { return txn.ScanReplyBody.Append(to, &page) }))
}

// page returns what the store holds of a range, up to the first key that a prepared transaction
// writes. If the page would be empty because of it, page returns the key.
func (l *Leader) page(s *txn.ScanRequest) (page txn.ScanReply, blocked []byte) {
	page = txn.ScanReply{Nonce: s.Nonce, At: txn.After(l.state.Applied())}
	start, end := s.Start, s.End
	if s.Copy {
		if !l.hasCopy {
			return txn.ScanReply{Nonce: s.Nonce}, nil
		}
		page.Time = l.state.Clock()
		l.fill(&page, s, start, end)
		return page, nil
	}
	// A key whose tombstone was removed has left no trace, and may have been in any range.
	page.Linearizable, page.Changed = s.Linearizable, l.state.Store().Floor().Op
	page.Written = participant.Traceless(l.state)
	lock, locked := l.order.LockedIn(s.Time, s.Start, s.End, s.Reverse)
	if locked {
		endBefore(&page, s, lock)
		if s.Reverse {
			start = page.Next
		} else {
			end = page.Next
		}
	}
	full := l.fill(&page, s, start, end)
	if locked && !full && len(page.Pairs) == 0 && page.Count == 0 {
		return page, lock
	}
	return page, nil
}

// fill adds the pairs of a range, or counts them. It reports whether the page was full before the
// end of the range. Every page has room for one pair, however large it is.
func (l *Leader) fill(page *txn.ScanReply, s *txn.ScanRequest, start, end []byte) (full bool) {
	time, limit := cmp.Or(s.Time, mvcc.Now), cmp.Or(int(s.Limit), txn.MaxScanVisits)
	visits, room := 0, txn.MaxPageBytes-pageBytes
	hidden := l.mover.HiddenFrom(s)
	if s.CountOnly && !s.Reverse && len(s.Equal) == 0 && len(hidden) == 0 {
		return count(page, l.state.Store().Count(start, end, time, txn.MaxScanVisits))
	}
	page.Pairs = l.pool.pairs
	for key, v := range l.state.Store().Walk(start, end, time, s.Reverse) {
		if hidden.HasKey(key) {
			v = mvcc.Version{Deleted: true}
		}
		wanted := !v.Deleted && (len(s.Equal) == 0 || bytes.Equal(v.Value, s.Equal))
		if s.KeysOnly {
			v.Value = nil
		}
		if wanted && !s.CountOnly {
			room -= pairBytes + len(key) + len(v.Value)
		}
		full := room < 0 && len(page.Pairs) > 0 || len(page.Pairs) == limit
		if visits == txn.MaxScanVisits || !v.Deleted && full {
			endBefore(page, s, key)
			return true
		}
		visits++
		page.Changed = max(page.Changed, v.At.Op) // also of a tombstone
		page.Written = max(page.Written, v.Time)
		switch {
		case !wanted:
		case s.CountOnly:
			page.Count++
			page.Bytes += uint64(len(key) + len(v.Value))
		default:
			prefetch.Bytes(v.Value)
			page.Pairs = append(page.Pairs, txn.Pair{Key: key, Value: v.Value, Expires: v.Expires, Version: v.Time})
		}
	}
	return false
}

// count is [Leader.fill] for keys that the store has counted.
func count(page *txn.ScanReply, c mvcc.Count) (full bool) {
	page.Count, page.Bytes = c.Keys, c.Bytes
	page.Changed = max(page.Changed, c.Changed)
	page.Written = max(page.Written, c.Written)
	if c.Next != nil {
		page.More, page.Next = true, c.Next
	}
	return c.Next != nil
}

// sizeOf returns about how many bytes pairs take in an answer.
func sizeOf(pairs []txn.Pair) (sum int) {
	for i := range pairs {
		sum += pairBytes + len(pairs[i].Key) + len(pairs[i].Value)
	}
	return sum
}

// endBefore ends a page before a key.
func endBefore(page *txn.ScanReply, s *txn.ScanRequest, key []byte) {
	page.More, page.Next = true, key
	if s.Reverse {
		page.Next = txn.NextKey(key)
	}
}
