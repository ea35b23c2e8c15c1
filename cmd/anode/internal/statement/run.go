package statement

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/anodekv/anode/client"
)

// ErrCheck is wrapped by errors that say that a check failed.
var ErrCheck = errors.New("does not hold")

// List is the statements of one transaction.
type List []Statement

// Result is a key that a statement has read or computed.
type Result struct {
	Key     string
	Value   []byte    // nil if the key does not exist, or for a sum that is not known yet
	Stored  bool      // the statement has set the key to this value
	Expires time.Time // of a key that a scan has found
}

// Execute runs the statements as one transaction. Additions do not read their keys, unless other
// statements use the same ones. So they meet no conflicts.
func (l List) Execute(ctx context.Context, db *client.Client, opts ...client.Option) ([]Result, error) {
	unread := l.unread()
	var last *client.Txn
	results, err := client.UpdateValue(ctx, db, func(ctx context.Context, tx *client.Txn) ([]Result, error) {
		last = tx
		return l.run(ctx, tx, unread)
	}, opts...)
	if err != nil {
		return nil, err
	}
	for i := range results {
		if r := &results[i]; r.Stored && r.Value == nil {
			r.Value = strconv.AppendInt(nil, last.Sum(r.Key), 10)
		}
	}
	return results, nil
}

// unread returns the keys of additions that no other statement uses.
func (l List) unread() map[string]bool {
	uses, unread := map[string]int{}, map[string]bool{}
	for _, s := range l {
		if s.Verb == Scan {
			return nil
		}
		uses[s.Key]++
		unread[s.Key] = s.Verb == Add && uses[s.Key] == 1
	}
	return unread
}

// Run runs the statements in their order, in a transaction that goes on.
func (l List) Run(ctx context.Context, tx *client.Txn) ([]Result, error) { return l.run(ctx, tx, nil) }

// run has no state of its own, so that a transaction can run it again.
func (l List) run(ctx context.Context, tx *client.Txn, unread map[string]bool) ([]Result, error) {
	if err := l.prefetch(ctx, tx, unread); err != nil {
		return nil, err
	}
	var out []Result
	for i, s := range l {
		results, err := s.run(ctx, tx, unread[s.Key])
		if err != nil {
			return nil, fmt.Errorf("statement %d, %v: %w", i+1, s.At, err)
		}
		out = append(out, results...)
	}
	return out, nil
}

// prefetch reads all keys that the statements need with one request for each shard.
func (l List) prefetch(ctx context.Context, tx *client.Txn, unread map[string]bool) error {
	var keys []string
	for _, s := range l {
		if s.Verb == Get || s.Verb == Add && !unread[s.Key] || s.Verb == Check {
			keys = append(keys, s.Key)
		}
	}
	_, err := tx.GetAll(ctx, keys...)
	return err
}

func (s *Statement) run(ctx context.Context, tx *client.Txn, unread bool) ([]Result, error) {
	switch s.Verb {
	case Put:
		var expiry client.PutOption
		if s.TTL > 0 {
			expiry = client.WithTTL(s.TTL)
		}
		return nil, tx.Put(ctx, s.Key, []byte(s.Value), expiry)
	case Delete:
		return nil, tx.Delete(ctx, s.Key)
	case Append:
		return nil, tx.Append(ctx, s.Key, []byte(s.Value))
	case Add:
		return s.add(ctx, tx, unread)
	case Scan:
		return s.scan(ctx, tx)
	}
	values, err := tx.GetAll(ctx, s.Key)
	if err != nil {
		return nil, err
	}
	if s.Verb == Check {
		return nil, s.check(values[0])
	}
	return []Result{{Key: s.Key, Value: values[0]}}, nil
}

func (s *Statement) scan(ctx context.Context, tx *client.Txn) (out []Result, err error) {
	for pair, err := range tx.Scan(ctx, client.ScanOptions{Prefix: s.Key, Limit: int(s.Number)}) {
		if err != nil {
			return nil, err
		}
		out = append(out, Result{Key: pair.Key, Value: append([]byte{}, pair.Value...), Expires: pair.Expires})
	}
	return out, nil
}

// check compares the value of the key with the expected one. A nil value means that the key does
// not exist.
func (s *Statement) check(value []byte) error {
	ok, is := false, "is absent"
	if value != nil {
		is = fmt.Sprintf("is %.64q", value)
	}
	switch s.Test {
	case Exists:
		ok = value != nil
	case Absent:
		ok = value == nil
	case Equal:
		ok = value != nil && string(value) == s.Value
	case Differs:
		ok = value == nil || string(value) != s.Value
	}
	if ok {
		return nil
	}
	return fmt.Errorf("%v %w: %.64q %s; nothing was changed", *s, ErrCheck, s.Key, is)
}

// add adds to a number, and returns the sum unless unread is set.
func (s *Statement) add(ctx context.Context, tx *client.Txn, unread bool) ([]Result, error) {
	if err := tx.Add(ctx, s.Key, s.Number); err != nil || unread {
		return []Result{{Key: s.Key, Stored: true}}, err
	}
	values, err := tx.GetAll(ctx, s.Key)
	if err != nil {
		return nil, err
	}
	return []Result{{Key: s.Key, Value: values[0], Stored: true}}, nil
}
