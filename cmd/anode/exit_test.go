package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/auth/perm"
)

// An error has its exit code however it is wrapped. The message begins with the name of the
// program, once.
func TestExitCodes(t *testing.T) {
	unknown := &client.Error{Op: "put", Key: "k", Shard: -1, Kind: client.ErrOutcomeUnknown, Context: context.DeadlineExceeded}
	conflict := &client.Error{Op: "update", Shard: -1, Kind: client.ErrConflict, Context: context.DeadlineExceeded}
	for _, c := range []struct {
		err  error
		code int
		want string
	}{
		{errors.New("any"), 1, "any"},
		{errNo{errors.New("not found")}, 2, "not found"},
		{explain(fmt.Errorf("statement 1: %w", errNo{errors.New("differs")}), time.Second), 2, "differs"},
		{explain(fmt.Errorf("%w: %s", client.ErrDenied, (&perm.Record{Revoked: true}).Denial("watch all keys ")), time.Second), 1, "ask an admin for a new credential"},
		{explain(unknown, time.Second), 3, "outcome unknown"},
		{explain(unknown, time.Second), 3, "the change may have been made"},
		{explain(fmt.Errorf("statement 1: %w", unknown), time.Second), 3, "outcome unknown"},
		{errors.Join(explain(unknown, time.Second), nil), 3, "outcome unknown"},
		{explain(conflict, time.Second), 1, "(--timeout is 1s)"},
		{explain(unchanged(conflict), time.Second), 1, "; nothing was changed (--timeout is 1s)"},
		{unchanged(unknown), 3, "deadline exceeded"},
	} {
		got := message(c.err)
		if code := exitCode(c.err); code != c.code || !strings.Contains(got, c.want) || strings.LastIndex(got, "anode:") != 0 {
			t.Errorf("%q: %d, want %d and %q", got, code, c.code, c.want)
		}
	}
}
