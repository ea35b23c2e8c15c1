package runner

import (
	"context"
	"errors"
	"fmt"

	"github.com/anodekv/anode/bench/workload"
	"github.com/anodekv/anode/client"
)

// Prefix begins all keys of `anode bench`, so that it changes no keys of programs.
const Prefix = "anode-bench/"

// Anode is a [Store] for an anode cluster. Several may share one [client.Client].
type Anode struct {
	DB *client.Client
	// Attempts limits how often a transaction is run; 0 leaves it to the context.
	Attempts int
	// Prefix is put before each key of the workload.
	Prefix string

	// body is the function of all transactions. It is allocated once and works on op.
	body             func(context.Context, *client.Txn) error
	op               *workload.Op
	retries, missing int
}

// Do implements [Store]. Operations on one key are single calls of the SDK, which does not report
// their retries. They occur only when a key is locked for long.
func (a *Anode) Do(ctx context.Context, op *workload.Op) (out Outcome) {
	switch {
	case op.Kind == workload.Scan:
		out = a.scan(ctx, op)
	case len(op.Writes) == 0 && len(op.Reads) == 1:
		_, out.Err = a.DB.Get(ctx, a.Prefix+op.Reads[0])
		if errors.Is(out.Err, client.ErrNotFound) {
			out.Err, out.Missing = nil, 1
		}
	case len(op.Reads) == 0 && len(op.Writes) == 1:
		out.Err = a.DB.Put(ctx, a.Prefix+op.Writes[0], op.Value)
	default:
		out = a.transaction(ctx, op)
	}
	if errors.Is(out.Err, client.ErrConflict) {
		out.Err = fmt.Errorf("%w: %w", ErrAborted, out.Err)
	}
	return out
}

func (a *Anode) options() []client.Option {
	if a.Attempts == 0 {
		return nil
	}
	return []client.Option{client.Attempts(a.Attempts)}
}

func (a *Anode) transaction(ctx context.Context, op *workload.Op) Outcome {
	if a.body == nil {
		a.body = a.attempt
	}
	a.op, a.retries, a.missing = op, -1, 0
	var err error
	switch {
	case len(op.Writes) == 0:
		err = a.DB.View(ctx, a.body, a.options()...)
	case op.Kind == workload.Transfer:
		err = a.DB.Update(ctx, a.body, append(a.options(), client.Pipelined())...)
	default:
		err = a.DB.Update(ctx, a.body, a.options()...)
	}
	a.op = nil
	return Outcome{Err: err, Missing: a.missing, Retries: max(0, a.retries)}
}

// attempt runs the current operation once.
func (a *Anode) attempt(ctx context.Context, tx *client.Txn) error {
	a.retries++
	a.missing = 0
	value := a.op.Value
	if len(a.op.Reads) > 0 {
		values, err := tx.GetAll(ctx, a.prefixed(a.op.Reads)...)
		if err != nil {
			return err
		}
		for _, v := range values {
			if v == nil {
				a.missing++
			}
		}
		if a.op.Kind == workload.UpdateField {
			value = a.op.Record(values[0])
		}
	}
	for _, key := range a.op.Writes {
		var err error
		if a.op.Kind == workload.Add {
			err = tx.Add(ctx, a.Prefix+key, 1)
		} else {
			err = tx.Put(ctx, a.Prefix+key, value)
		}
		if err != nil {
			return err
		}
	}
	if a.op.Kind == workload.Fee {
		return tx.Add(ctx, a.Prefix+workload.FeeKey, 1)
	}
	return nil
}

func (a *Anode) prefixed(keys []string) []string {
	if a.Prefix == "" {
		return keys
	}
	all := make([]string, len(keys))
	for i, key := range keys {
		all[i] = a.Prefix + key
	}
	return all
}

// endOfRecords follows all keys that consist of "user" and a number. A scan ends there, because
// later keys belong to others, and its user may have no right to them.
const endOfRecords = "user:"

func (a *Anode) scan(ctx context.Context, op *workload.Op) (out Outcome) {
	out.Retries = -1
	keys := client.ScanOptions{Prefix: a.Prefix, Start: a.Prefix + op.Reads[0], Limit: op.ScanKeys}
	if op.Reads[0] < endOfRecords {
		keys.End = a.Prefix + endOfRecords
	}
	out.Err = a.DB.View(ctx, func(ctx context.Context, tx *client.Txn) error {
		out.Retries++
		out.Missing = 1
		for pair, err := range tx.Scan(ctx, keys) {
			if err != nil {
				return err
			}
			if pair.Key == keys.Start {
				out.Missing = 0
			}
		}
		return nil
	}, a.options()...)
	out.Retries = max(0, out.Retries)
	return out
}
