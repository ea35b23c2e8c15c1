package txn

import "bytes"

// The strict operations are for programs that keep several types of values, such as a Redis server.

func evaluateStrictAdd(w Write, now []byte, found bool, expiry Expiry) (Write, Failure) {
	if n, _ := ParseNumber(now); found && !bytes.Equal(now, Number(n)) {
		return Write{}, FailureNumber
	}
	return evaluateWithin(w, now, found, expiry)
}

func evaluateStrictAppend(w Write, now []byte, found bool, expiry Expiry) (Write, Failure) {
	set, why := evaluateAppend(Write{Key: w.Key, Value: w.Value}, now, found, expiry)
	if why == 0 && bytes.HasPrefix(set.Value, w.Old) {
		return Write{}, FailureCondition
	}
	return set, why
}
