package fleet

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/anodetest"
)

// patience is how long anything may take on a busy machine.
const patience = time.Minute

// server is a member of a fleet whose lease does not expire during a test. It answers a number with
// so many bytes.
type server struct {
	*Fleet
	t       *testing.T
	stop    func()
	updates atomic.Int64
	paused  atomic.Pointer[chan struct{}] // if set, updates wait until it is closed
}

func join(t *testing.T, cluster *anodetest.Cluster) *server {
	s, cfg := &server{t: t}, cluster.Config()
	cfg.ReservedKeys, cfg.Observer, cfg.CloseWait = true, s, time.Millisecond
	db, err := client.Open(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var tasks sync.WaitGroup
	s.Fleet = New(ctx, Config{DB: db, Log: slog.New(slog.DiscardHandler), Go: tasks.Go,
		Apply: func(settings map[string]string) error {
			if settings["fail"] == fmt.Sprint(s.id) {
				return errors.New("refused")
			}
			return nil
		},
		Answer: func(question []string) ([]byte, error) {
			n, err := strconv.Atoi(question[0])
			return make([]byte, n), err
		}})
	s.Lease, s.Grace = time.Hour, patience
	s.stop = func() { cancel(); tasks.Wait(); db.Close() }
	t.Cleanup(s.stop)
	s.Join()
	return s
}

func pair(t *testing.T) (a, b *server) {
	cluster := anodetest.Start(t, anodetest.Nodes(1))
	return join(t, cluster), join(t, cluster)
}

func (s *server) Begin(ctx context.Context, op client.Op) context.Context {
	if op.Name == "update" {
		s.updates.Add(1)
		if resume := s.paused.Load(); resume != nil {
			select {
			case <-*resume:
			case <-ctx.Done():
			}
		}
	}
	return ctx
}

func (s *server) End(context.Context, client.Result) {}

func (s *server) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *server) expect(name string, want int) {
	s.t.Helper()
	s.must(s.Sync(s.ctx))
	if got := s.Subscribers(0, name); got != want {
		s.t.Fatalf("%s has %d subscribers, want %d", name, got, want)
	}
}

func (s *server) subscribe(names int) {
	for i := range names {
		s.Set(0, fmt.Sprint(i), 1)
	}
	s.Flush(s.ctx)
}

func (s *server) storedSubscriptions() int {
	pairs, err := s.DB.Scan(s.ctx, client.ScanOptions{Prefix: key(countKey)})
	s.must(err)
	return len(pairs)
}

func TestKilledServerStopsCounting(t *testing.T) {
	a, b := pair(t)
	b.subscribe(batchKeys + 1)
	a.expect(fmt.Sprint(batchKeys), 1)
	if a.sweepOnce() || b.sweepOnce() {
		t.Fatal("the subscriptions of a living server were deleted")
	}
	pairs, err := a.DB.Scan(a.ctx, client.ScanOptions{Prefix: key(leaseKey, b.id)})
	if a.must(err); pairs[0].Expires.IsZero() {
		t.Fatal("the lease does not expire")
	}
	b.DB.Close() // so it can neither answer nor leave
	b.stop()
	asked := make(chan error)
	before := a.updates.Load()
	go func() {
		_, err := a.Ask(a.ctx, "1")
		asked <- err
	}()
	for a.updates.Load() == before {
		time.Sleep(time.Millisecond)
	}
	a.must(a.DB.Put(a.ctx, pairs[0].Key, pairs[0].Value, client.WithTTL(time.Millisecond)))
	a.must(<-asked)
	a.expect("0", 0)
	sweeps := 0
	for sweeps < 3 && a.sweepOnce() {
		sweeps++
	}
	if left := a.storedSubscriptions(); sweeps != 2 || left != 0 {
		t.Errorf("%d subscriptions are left after %d sweeps", left, sweeps)
	}
}

func TestServerReturnsAfterItsLeaseHasExpired(t *testing.T) {
	a, b := pair(t)
	b.subscribe(3)
	a.expect("0", 1)
	resume := make(chan struct{})
	b.paused.Store(&resume) // or it could return at once
	a.must(a.DB.Delete(a.ctx, key(leaseKey, b.id)))
	a.expect("0", 0)
	if !a.sweepOnce() {
		t.Fatal("nothing was deleted")
	}
	close(resume)
	b.Set(0, "0", 2)
	b.Flush(b.ctx)
	a.expect("0", 2)
	a.expect("2", 1)
}

func TestIdleServerWritesOnlyItsLease(t *testing.T) {
	a, b := pair(t)
	b.subscribe(3)
	now, err := a.DB.Stamp(a.ctx)
	a.must(err)
	b.dirty <- struct{}{} // as its timer does
	for commit, err := range a.DB.Watch(a.ctx, client.WatchOptions{After: now}) {
		if a.must(err); len(commit.Changes) != 1 || commit.Changes[0].Key != key(leaseKey, b.id) {
			t.Error(commit.Changes)
		}
		break
	}
}

func TestServerOutOfTheFleetAnswersOnlyIfItWasAlone(t *testing.T) {
	cluster := anodetest.Start(t, anodetest.Nodes(1))
	a := join(t, cluster)
	a.record(0, client.ErrOverloaded, true)
	a.must(a.Sync(a.ctx))
	a.subscribe(1)

	b := join(t, cluster)
	b.record(0, client.ErrOverloaded, true)
	b.Flush(b.ctx)
	if _, err := b.Ask(b.ctx, "1"); !errors.Is(err, client.ErrUnavailable) {
		t.Error(err)
	}

	// It does not take itself for the only one just because it is the first to return.
	a.stop()
	b.must(b.DB.Delete(b.ctx, key(leaseKey, a.id)))
	b.must(b.catchUp(b.ctx))
	b.record(0, nil, false)
	soon, cancel := context.WithTimeout(b.ctx, 20*time.Millisecond)
	defer cancel()
	if err := b.Sync(soon); !errors.Is(err, client.ErrUnavailable) {
		t.Error(err)
	}
}

func TestAnswers(t *testing.T) {
	a, b := pair(t)
	for _, n := range []int{0, partBytes, 2*partBytes + 1} {
		if got, err := a.Ask(a.ctx, fmt.Sprint(n), "", "more"); len(got) != 1 || !bytes.Equal(got[0], make([]byte, n)) {
			t.Errorf("%d bytes: %d answers, %v", n, len(got), err)
		}
	}
	for _, question := range []string{"no number", fmt.Sprint(maxAnswer + 1)} {
		if _, err := a.Ask(a.ctx, question); err == nil {
			t.Errorf("%s: no error", question)
		}
	}
	if err := a.Configure(a.ctx, map[string]string{"fail": fmt.Sprint(b.id)}); !errors.Is(err, ErrNotApplied) {
		t.Error(err)
	}
}
