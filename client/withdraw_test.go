package client_test

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
)

// stalling is a connection whose Send can be held up, like a loop with much to send.
type stalling struct {
	transport.Conn
	until atomic.Pointer[time.Time]
}

func (c *stalling) Send(batch []transport.Datagram) error {
	if until := c.until.Load(); until != nil {
		time.Sleep(time.Until(*until))
	}
	return c.Conn.Send(batch)
}

// returnsLate lets the contexts of calls end while the loop sends. One has been sent before, the
// loop is about to send the second, and has not seen the third.
func returnsLate(t *testing.T) (wrong string) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 10 * time.Millisecond
		f := newFake(t, 2)
		cfg := f.config()
		socket := &stalling{Conn: cfg.Conn}
		cfg.Conn = socket
		db, err := client.Open(t.Context(), cfg)
		must(t, err)
		defer db.Close()
		sent, unsent := f.keyAt(0, "sent"), f.keyAt(0, "unsent")
		must(t, db.Put(t.Context(), sent, nil))
		f.lose(1, wire.KindRead)

		var all sync.WaitGroup
		var readErr, sentErr, unsentErr error
		ctx, began := within(t, limit), time.Now()
		put := func(key string) error {
			value := []byte("value")
			defer clear(value)
			return db.Put(ctx, key, value)
		}
		all.Go(func() { _, readErr = db.Get(ctx, f.keyAt(1, "read")) })
		synctest.Wait()
		socket.until.Store(new(began.Add(10 * limit)))
		all.Go(func() { sentErr = put(sent) })
		synctest.Wait()
		unsentErr = put(unsent)
		all.Wait()
		if took := time.Since(began); took != limit {
			wrong = fmt.Sprintf("calls with a deadline of %v return after %v", limit, took)
			return
		}

		if !failedAt(readErr, client.ErrUnavailable, 1) || !failedAt(sentErr, client.ErrOutcomeUnknown, 0) || !errors.Is(unsentErr, client.ErrUnavailable) {
			t.Fatal(readErr, sentErr, unsentErr)
		}
		unknown, _ := errors.AsType[*client.Error](sentErr)
		if outcome, err := db.Outcome(t.Context(), unknown.Txn); outcome != client.Committed {
			t.Errorf("the write that was sent: %v, %v", outcome, err)
		}
		time.Sleep(time.Second) // or the read could overtake a write that is still on its way
		values, err := db.Begin().GetAll(t.Context(), sent, unsent)
		if err != nil || string(values[0]) != "value" || values[1] != nil {
			wrong = fmt.Sprintf("the keys have %q: %v", values, err)
		}
	})
	return wrong
}

// failedAt reports whether an error has a kind, and names a shard.
func failedAt(err, kind error, shard int64) bool {
	e, ok := errors.AsType[*client.Error](err)
	return ok && errors.Is(e, kind) && e.Shard == shard
}

func TestCallsReturnWhileTheLoopIsBusy(t *testing.T) {
	if wrong := returnsLate(t); wrong != "" {
		t.Error(wrong)
	}
}
