package txn

import "bytes"

// The strict operations are for programs that keep several types of values, such as a Redis server.

// IsStrict reports whether the write is an [OpAddStrict] or an [OpAppendStrict].
func (w *Write) IsStrict() bool { return w.Op == OpAddStrict || w.Op == OpAppendStrict }

func (w *Write) evaluateStrictAdd(now []byte, found bool, expiry Expiry) (Write, Failure) {
	if n, _ := ParseNumber(now); found && !bytes.Equal(now, Number(n)) {
		return Write{}, FailureNumber
	}
	return w.evaluateWithin(now, found, expiry)
}

func (w *Write) evaluateStrictAppend(now []byte, found bool, expiry Expiry) (Write, Failure) {
	plain := Write{Key: w.Key, Op: OpAppend, Value: w.Value}
	set, why := plain.Evaluate(now, found, expiry)
	if why == 0 && bytes.HasPrefix(set.Value, w.Old) {
		return Write{}, FailureCondition
	}
	return set, why
}
