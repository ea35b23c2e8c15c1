package client

import (
	"cmp"
	"errors"
	"fmt"
)

// endedInside returns the result of an attempt whose function has committed or rolled back by
// itself, and has then returned err. No result hides that the commit has taken effect, or may have.
func (t *Txn) endedInside(err error) (again bool, _ error) {
	switch err = cmp.Or(err, t.failed, t.writeFailed); {
	case t.committed && err != nil && t.hasWritten():
		return false, newError("commit", "", ErrTxnDone, fmt.Errorf("its writes have taken effect, and the function has failed afterwards: %w", err))
	case t.committed:
		return false, err
	case err == nil:
		return false, newError("commit", "", ErrTxnDone, errors.New("the function has rolled the transaction back"))
	case isConflict(t.failed):
		return true, t.failed
	case errors.Is(t.failed, ErrOutcomeUnknown) && !errors.Is(err, t.failed):
		return false, errors.Join(t.failed, err)
	}
	return false, err
}
