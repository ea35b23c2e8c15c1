package client

import (
	"context"
	"errors"
	"fmt"

	"github.com/anodekv/anode/txn"
)

// AddWithin is [Client.Add] on the condition that least <= sum <= most. Otherwise it changes
// nothing, and returns [ErrConditionFailed]. Use [math.MinInt64] or [math.MaxInt64] for no bound.
func (c *Client) AddWithin(ctx context.Context, key string, delta, least, most int64) (sum int64, err error) {
	if err := checkBounds(key, least, most); err != nil {
		return 0, err
	}
	sum, added, err := c.operate(ctx, "add", key, txn.AddWithin(delta, least, most), nil)
	if err == nil && !added {
		return 0, newError("add", key, ErrConditionFailed, fmt.Errorf("the sum would not be between %d and %d", least, most))
	}
	return sum, err
}

// AddWithin is [Txn.Add] on the condition that least <= sum <= most. Otherwise the commit fails
// with an [ErrConditionFailed] that names the key, and the whole transaction has no effect. So a
// balance or a stock needs no read to stay above zero. Of several additions to one key, each checks
// its own sum.
func (t *Txn) AddWithin(ctx context.Context, key string, delta, least, most int64) error {
	if err := checkBounds(key, least, most); err != nil {
		return t.failWrite(err)
	}
	return t.operate(ctx, "add", key, txn.AddWithin(delta, least, most))
}

func checkBounds(key string, least, most int64) error {
	if least > most {
		return newError("add", key, ErrInvalid, fmt.Errorf("the lower bound %d is above the upper bound %d", least, most))
	}
	return nil
}

var errOutOfBounds = errors.New("the sum would not be within the bounds of AddWithin")

// withBounds gives its cause to the error of an operation, if that has exceeded its bounds.
func withBounds(err *Error, failed txn.Write) *Error {
	if failed.Op == txn.OpAddWithin && errors.Is(err, ErrConditionFailed) {
		err.Cause = errOutOfBounds
	}
	return err
}

// explainBounds is withBounds for the buffered write of the error's key.
func (b *buffer) explainBounds(err *Error) *Error {
	if e := b.find(err.Key); e != nil && b.order.firstRequirement(err.Key) < 0 { // that may have failed
		return withBounds(err, e.write)
	}
	return err
}
