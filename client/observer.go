package client

import (
	"context"
	"errors"
	"time"
)

// Observer follows the operations of a [Client], for traces and metrics. The goroutines that use
// the client call its methods, also at the same time. So they must be fast.
//
// Operations can be parts of other operations: an update reads, and ends with a commit. Begin gets
// the context of the outer operation then, if the function of the transaction passes its context
// on. Calls that fail before anything is sent, because an argument is invalid, are not reported.
type Observer interface {
	// Begin is called when an operation begins. The operation uses the context that Begin returns.
	Begin(ctx context.Context, op Op) context.Context
	// End is called when the operation ends, with the context from Begin.
	End(ctx context.Context, r Result)
}

// Op is an operation.
type Op struct {
	// Name says what it does:
	//
	//	get, put, delete, cas       read or write keys
	//	update, view                the functions of the same name; view also GetMulti of several keys
	//	scan, count, snapshot       the functions of the same name
	//	outcome, now, walk          the functions of the same name
	//	commit                      a transaction ends
	//	validate                    a transaction validates its reads before it goes on
	//	page                        a scan or a count reads its next part
	//	lock                        the wait for a lock, whose name is the key
	Name string
	// Key is the key, if there is exactly one.
	Key string
}

// Result is how an operation ended.
type Result struct {
	Op
	Duration time.Duration
	// Attempts counts how often the operation ran. It is retried after a conflict.
	Attempts int
	// ConflictKey is the key of the last conflict, even if a later attempt succeeded. It is empty
	// if there was no conflict or its key is not known.
	ConflictKey string
	// Shard is the shard of the last conflict or error, or -1.
	Shard int64
	// Err is the error that the caller gets, or nil. A key that does not exist is no error, unless
	// the function of a transaction returns it as one.
	Err error
}

// errNoReturn is reported for a transaction whose function panics.
var errNoReturn = errors.New("the function of the transaction did not return")

// observe runs an operation and reports it to the observer. Without an observer, do gets no Result.
func observe[T any](ctx context.Context, c *Client, op Op, do func(context.Context, *Result) (T, error)) (T, error) {
	if c.observer == nil {
		return do(ctx, nil)
	}
	r := Result{Op: op, Attempts: 1, Shard: -1, Err: errNoReturn}
	began := c.env.Now()
	ctx = c.observer.Begin(ctx, op)
	defer func() { // also if do panics
		r.Duration = c.env.Since(began)
		c.observer.End(ctx, r)
	}()
	v, err := do(ctx, &r)
	if r.Err = err; hasKind(err, errMoved) { // it is retried, and the caller gets no error
		r.Err = nil
	}
	r.record(err)
	return v, err
}

// record records where an attempt failed.
func (r *Result) record(err error) {
	e, ok := asError(err)
	if !ok {
		return
	}
	if e.Shard >= 0 {
		r.Shard = e.Shard
	}
	if isConflict(err) {
		r.ConflictKey = e.Key
	}
}
