package txn

import (
	"errors"
	"fmt"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/topology"
)

// Limits of a transaction. They are documented, and clients check them before they send.
const (
	// MaxKeyBytes bounds a key. Locks and waiting queues copy keys, so they must be small.
	MaxKeyBytes = 4096
	// MaxValueBytes bounds a value. Store larger data elsewhere, and its name here.
	MaxValueBytes = 8 << 20
	// MaxTransactionBytes bounds the values that a transaction writes. A transaction is sent,
	// logged and applied as a whole, and others have to wait for that.
	MaxTransactionBytes = 16 << 20
	// MaxTransactionKeyBytes bounds the total size of the keys, and of the bounds of ranges, that a
	// transaction reads or writes.
	MaxTransactionKeyBytes = 24 << 20
	// MaxEntries bounds the number of reads, ranges and writes of a transaction, and so the time
	// for validation and locking.
	MaxEntries = 1 << 19
	// MaxCommandBytes bounds one command. A log entry with this command alone must fit into one
	// frame. The largest transaction fits, including its list of participants.
	MaxCommandBytes = wire.MaxStreamBody - 4096
	// MaxReadKeys bounds the keys of one read request, and so the time to answer it.
	MaxReadKeys = 1024
	// MaxReplyBytes bounds the values of a read reply. The largest value fits, and clients of all
	// versions can receive the frame.
	MaxReplyBytes = MaxValueBytes + MaxReadKeys*64
)

// Work beyond the basic limits is called large. Old logs skip it, see package participant.
const (
	BasicValueBytes          = 1 << 20
	BasicTransactionBytes    = 8 << 20
	BasicTransactionKeyBytes = 1 << 20
	BasicEntries             = 1 << 14
	BasicCommandBytes        = wire.BasicStreamBody - 4096
)

// Errors of work that no shard accepts. They are wrapped with the details.
var (
	ErrTooLarge  = errors.New("too large")
	ErrMalformed = errors.New("malformed")
)

// LimitError describes an exceeded limit. errors.Is reports that it is [ErrTooLarge].
type LimitError struct {
	What  string // "a key", "the values of a transaction", ...
	Unit  string // "bytes", "entries" or "keys"
	Size  int
	Limit int
}

func (e *LimitError) Error() string {
	return fmt.Sprintf("%s of %d %s, the limit is %d", e.What, e.Size, e.Unit, e.Limit)
}

// Is makes every LimitError an [ErrTooLarge].
func (e *LimitError) Is(target error) bool { return target == ErrTooLarge }

// within returns a [LimitError] if a size in bytes exceeds a limit.
func within(what string, size, limit int) error {
	if size > limit {
		return &LimitError{what, "bytes", size, limit}
	}
	return nil
}

// CheckKey returns an error if clients cannot use key: [ErrMalformed] or [ErrTooLarge], wrapped.
func CheckKey(key []byte) error {
	switch {
	case len(key) == 0:
		return fmt.Errorf("%w: a key is empty", ErrMalformed)
	case key[0] == topology.ReservedByte && !topology.WellFormed(key):
		return fmt.Errorf("%w: key %.64q begins with byte 0, and lacks the form of a reserved key", ErrMalformed, key)
	}
	return within("a key", len(key), MaxKeyBytes)
}

// HasReservedKeys reports whether w reads or writes a reserved key.
func (w *Work) HasReservedKeys() bool {
	reserved := func(key []byte) bool { return len(key) > 0 && key[0] == topology.ReservedByte }
	return slices.ContainsFunc(w.Reads, func(r Read) bool { return reserved(r.Key) }) ||
		slices.ContainsFunc(w.Writes, func(w Write) bool { return reserved(w.Key) })
}

// CheckValue returns a [LimitError] if value is too large.
func CheckValue(value []byte) error { return within("a value", len(value), MaxValueBytes) }

// CheckBounds returns [ErrTooLarge], wrapped, if a bound of a range is too large.
func CheckBounds(start, end []byte) error {
	return within("the bound of a range", max(len(start), len(end)), MaxBoundBytes)
}

// Size is the size of a transaction, for its limits.
type Size struct{ Entries, KeyBytes, ValueBytes int }

// Add adds the size of w.
func (s *Size) Add(w *Work) { s.count(w, 1) }

// Sub subtracts the size of w.
func (s *Size) Sub(w *Work) { s.count(w, -1) }

func (s *Size) count(w *Work, sign int) {
	s.Entries += sign * (len(w.Reads) + len(w.Ranges) + len(w.Writes))
	for i := range w.Reads {
		s.KeyBytes += sign * len(w.Reads[i].Key)
	}
	for i := range w.Ranges {
		s.KeyBytes += sign * (len(w.Ranges[i].Start) + len(w.Ranges[i].End))
	}
	for i := range w.Writes {
		s.KeyBytes += sign * len(w.Writes[i].Key)
		s.ValueBytes += sign * len(w.Writes[i].Value)
	}
}

// Memory returns the approximate memory that a transaction of this size takes.
func (s Size) Memory() int {
	const entryBytes = 64
	return s.Entries*entryBytes + s.KeyBytes + s.ValueBytes
}

// Check returns a [LimitError] if a transaction of this size exceeds a limit.
func (s Size) Check() error {
	return s.check(Size{MaxEntries, MaxTransactionKeyBytes, MaxTransactionBytes})
}

func (s Size) check(limit Size) error {
	if s.Entries > limit.Entries {
		return &LimitError{"a transaction", "entries", s.Entries, limit.Entries}
	}
	if err := within("the keys of a transaction", s.KeyBytes, limit.KeyBytes); err != nil {
		return err
	}
	return within("the values of a transaction", s.ValueBytes, limit.ValueBytes)
}

// CheckBasic returns a [LimitError] if a transaction of this size, with these writes, exceeds a
// basic limit.
func (s Size) CheckBasic(writes []Write) error {
	for i := range writes {
		if err := within("a value", len(writes[i].Value), BasicValueBytes); err != nil {
			return err
		}
	}
	return s.check(Size{BasicEntries, BasicTransactionKeyBytes, BasicTransactionBytes})
}

// Check returns an error for work that no shard accepts: [ErrMalformed] or [ErrTooLarge], wrapped.
func (w *Work) Check() error {
	var size Size
	size.Add(w)
	if err := size.Check(); err != nil {
		return err
	}
	for i := range w.Reads {
		if err := CheckKey(w.Reads[i].Key); err != nil {
			return err
		}
	}
	for i := range w.Ranges {
		if err := CheckBounds(w.Ranges[i].Start, w.Ranges[i].End); err != nil {
			return err
		}
	}
	for i := range w.Writes {
		if err := CheckKey(w.Writes[i].Key); err != nil {
			return err
		}
		if err := CheckValue(w.Writes[i].Value); err != nil {
			return err
		}
	}
	return nil
}
