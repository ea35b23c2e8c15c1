package client

import (
	"errors"
	"fmt"
	"time"
)

// Option is an option of [Client.Update], [Client.View] and the functions that are based on them.
type Option func(*options)

type options struct {
	attempts  int // 0 is no limit
	priority  Urgency
	staleness time.Duration
	stamp     *Stamp
	version   *Version
	pipelined bool
}

// Attempts limits how often the function runs. It must be at least 1. Without this option, only the
// context limits it. If the last attempt meets a conflict, the error is [ErrConflict]. An attempt
// does not count if it fails because keys that it has read have moved to another shard.
func Attempts(n int) Option {
	return func(o *options) {
		o.attempts = n
		if n == 0 {
			o.attempts = -1 // invalid, whereas 0 means that the option is missing
		}
	}
}

// Urgency is the priority of a transaction.
type Urgency int8

// The values for [Priority].
const (
	Low    Urgency = -1
	Normal Urgency = 0
	High   Urgency = 1
)

// urgencyFactor is the ratio of the pauses of neighbouring priorities. It is large enough that a
// transaction of high priority usually runs during the pauses of those of low priority.
const urgencyFactor = 4

// Priority sets the place of a transaction after a conflict. Where transactions take turns, a
// transaction with [High] counts as a second older than it is, and with [Low] as a second younger.
// The backoff before a retry takes a quarter of the normal time with High, and four times as long
// with Low. Use Low for background work, and High sparingly.
func Priority(u Urgency) Option { return func(o *options) { o.priority = u } }

// Staleness lets [Client.View] read the database as it was d ago. All reads are at the same
// timestamp. They need no validation, never conflict, and take one round trip per shard.
// [Client.Update] does not accept this option.
//
// See [Client.SnapshotAt] for what such reads guarantee. They fail with [ErrTooOld] if the shards
// no longer keep values of that time. The clocks of the shards decide ([Client.Now]), and not the
// clock of this machine. If a shard cannot tell what it held d ago, because its clock was wrong,
// View shows the present.
func Staleness(d time.Duration) Option { return func(o *options) { o.staleness = d } }

// parseOptions returns the options, or an error if one is invalid.
func parseOptions(op string, readOnly bool, opts []Option) (options, error) {
	if len(opts) == 0 {
		return options{}, nil
	}
	return applyOptions(op, readOnly, opts)
}

// applyOptions is a function of its own because it allocates the options.
func applyOptions(op string, readOnly bool, opts []Option) (options, error) {
	var o options
	for _, opt := range opts {
		if opt == nil {
			return o, newError(op, "", ErrInvalid, errors.New("an option is nil"))
		}
		opt(&o)
	}
	if o.stamp != nil {
		*o.stamp = Stamp{}
	} else if o.version != nil {
		o.stamp = new(Stamp)
	}
	var why error
	switch {
	case o.attempts < 0:
		why = errors.New("attempts must be 1 or more; leave the option out for no limit")
	case o.priority < Low || o.priority > High:
		why = fmt.Errorf("the priority is %d: choose Low, Normal or High", o.priority)
	case o.staleness < 0:
		why = fmt.Errorf("the staleness is %v: choose a time that is not negative", o.staleness)
	case o.staleness > 0 && !readOnly:
		why = fmt.Errorf("the staleness is %v: only View can read the past", o.staleness)
	case o.version != nil && readOnly:
		why = errors.New("a transaction that only reads writes no version: use Lookup")
	case o.stamp != nil && readOnly:
		why = errors.New("a transaction that only reads has no stamp: use Client.Stamp")
	case o.pipelined && readOnly:
		why = errors.New("a transaction that only reads cannot be pipelined: leave the option out")
	default:
		return o, nil
	}
	return o, newError(op, "", ErrInvalid, why)
}

// scale adapts a pause to the priority.
func (o *options) scale(pause time.Duration) time.Duration {
	switch o.priority {
	case High:
		return pause / urgencyFactor
	case Low:
		return pause * urgencyFactor
	}
	return pause
}
