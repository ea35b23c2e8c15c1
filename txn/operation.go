package txn

import (
	"bytes"
	"cmp"
	"math"
	"slices"
	"strconv"
)

// Operation says how a [Write] determines what its key holds. The shard evaluates it when it
// executes the transaction or votes on it. So the client need not read the key, and does not
// conflict with others who write it.
//
// All replicas must get the same result. So a change of what an operation does needs a new feature
// level. The table in operation_table.go has the level, properties and evaluation of each.
type Operation uint8

const (
	// OpSet sets the key to Value, or deletes it.
	OpSet Operation = iota
	// OpAdd adds the number in Value to the one that the key holds. A key that does not exist
	// counts as 0. Numbers are decimal text and must fit 64 bits with a sign.
	OpAdd
	// OpAppend appends Value to the value of the key, which is empty if the key does not exist.
	OpAppend
	// OpIfAbsent is OpSet on the condition that the key does not exist.
	OpIfAbsent
	// OpIfEqual is OpSet on the condition that the key exists and its value is Old.
	OpIfEqual
	// OpAddWithin is OpAdd on the condition that the sum is within the bounds in Old. See
	// [AddWithin].
	OpAddWithin
	// OpAddStrict is OpAddWithin for numbers in their shortest form only, unlike "+1" or "007".
	OpAddStrict
	// OpAppendStrict is OpAppend on the condition that the new value does not begin with Old. Its
	// sum is the length of that value.
	OpAppendStrict
)

// Failure is why an operation cannot be executed. The transaction then has no effect.
type Failure uint8

const (
	// FailureCondition: the key exists, or has another value or version than the expected one, or
	// a sum is out of its bounds.
	FailureCondition Failure = iota + 1
	// FailureNumber: the key does not hold a number.
	FailureNumber
	// FailureOverflow: the sum does not fit 64 bits.
	FailureOverflow
	// FailureTooLarge: the new value, or all new values of the transaction, would be too large.
	FailureTooLarge
	// FailureMalformed: the operation is unknown, or its argument is invalid.
	FailureMalformed
	// FailureDenied: the user may not read or write the key, or its credential is revoked.
	FailureDenied
)

var failureNames = [...]string{"", "the value is not the expected one", "the value is not an integer of 64 bits",
	"the sum does not fit 64 bits", "the new value would be too large", "the operation is invalid", "denied"}

func (f Failure) String() string {
	if int(f) < len(failureNames) {
		return failureNames[f]
	}
	return "Failure(" + strconv.Itoa(int(f)) + ")"
}

// maxDigits is the length of the longest number, with its sign.
const maxDigits = len("-9223372036854775808")

// ParseNumber parses a value as [OpAdd] does.
func ParseNumber(value []byte) (int64, bool) {
	if len(value) > maxDigits {
		return 0, false
	}
	n, err := strconv.ParseInt(string(value), 10, 64)
	return n, err == nil
}

// Number returns the value for a number.
func Number(n int64) []byte { return strconv.AppendInt(nil, n, 10) }

// sum returns a + b, and false if it does not fit.
func sum(a, b int64) (int64, bool) {
	if b > 0 && a > math.MaxInt64-b || b < 0 && a < math.MinInt64-b {
		return 0, false
	}
	return a + b, true
}

func numberIn(value []byte) int64 {
	n, _ := ParseNumber(value)
	return n
}

// opposite reports whether two numbers have different signs. Adding the second can then undo an
// overflow.
func opposite(a, b int64) bool { return a < 0 && b > 0 || a > 0 && b < 0 }

func lengthOf(value []byte) int64 { return int64(len(value)) }

func evaluateSet(w Write, _ []byte, _ bool, _ Expiry) (Write, Failure) {
	return Write{Key: w.Key, Value: w.Value, Delete: w.Delete, Expiry: w.Expiry}, 0
}

func evaluateIfAbsent(w Write, now []byte, found bool, expiry Expiry) (Write, Failure) {
	if found {
		return Write{}, FailureCondition
	}
	return evaluateSet(w, now, found, expiry)
}

func evaluateIfEqual(w Write, now []byte, found bool, expiry Expiry) (Write, Failure) {
	if !found || !bytes.Equal(now, w.Old) {
		return Write{}, FailureCondition
	}
	return evaluateSet(w, now, found, expiry)
}

func evaluateAppend(w Write, now []byte, found bool, expiry Expiry) (Write, Failure) {
	if len(now)+len(w.Value) > MaxValueBytes {
		return Write{}, FailureTooLarge
	}
	set := Write{Key: w.Key, Value: w.Value, Delete: w.Delete, Expiry: expiry}
	if found {
		set.Value = slices.Concat(now, w.Value)
	}
	return set, 0
}

func evaluateAdd(w Write, now []byte, found bool, expiry Expiry) (Write, Failure) {
	delta, ok := ParseNumber(w.Value)
	if !ok {
		return Write{}, FailureMalformed
	}
	n := int64(0)
	if !found {
		expiry = cmp.Or(w.Expiry, expiry)
	} else if n, ok = ParseNumber(now); !ok {
		return Write{}, FailureNumber
	}
	if n, ok = sum(n, delta); !ok {
		return Write{}, FailureOverflow
	}
	return Write{Key: w.Key, Value: Number(n), Expiry: expiry}, 0
}

// Then returns the write that has the same effect as w and then next, on the same key. It returns
// false if there is none, so that the effect depends on what the key holds. The result fails
// whenever one of the two would, but perhaps for another reason.
func (w *Write) Then(next *Write) (both Write, why Failure, ok bool) {
	switch {
	case w.IsStrict() || next.IsStrict():
		return Write{}, 0, false
	case w.Op == OpAdd && next.Op == OpAdd && !opposite(numberIn(w.Value), numberIn(next.Value)):
		n, fits := sum(numberIn(w.Value), numberIn(next.Value))
		return Write{Key: w.Key, Op: OpAdd, Value: Number(n), Expiry: w.Expiry}, 0, fits
	case w.Adds() && next.Adds():
		both, ok = w.thenWithin(next)
		return both, 0, ok
	case w.Op == OpAppend && next.Op == OpAppend:
		return Write{Key: w.Key, Op: OpAppend, Value: slices.Concat(w.Value, next.Value)}, 0, true
	case w.Relative(): // it can fail, even if the next write replaces its result
		return Write{}, 0, false
	}
	// The key holds w.Value, or nothing.
	if both, why = next.Evaluate(w.Value, !w.Delete, w.Expiry); why != 0 {
		return Write{}, why, true
	}
	both.Op, both.Old = w.Op, w.Old
	return both, 0, true
}

// HasOperations reports whether the shard must evaluate a write.
func (w *Work) HasOperations() bool {
	for i := range w.Writes {
		if w.Writes[i].Op != OpSet {
			return true
		}
	}
	return false
}

// Additions returns the number of the sums that the shard returns.
func (w *Work) Additions() (n int) {
	for i := range w.Writes {
		if w.Writes[i].HasSum() {
			n++
		}
	}
	return n
}
