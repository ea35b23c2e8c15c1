// Package rueidis_test uses rueidis as a program does. The arguments of the test are the redis://
// URLs of two servers of one cluster. It is a separate module, so anode does not need rueidis.
package rueidis_test

import (
	"errors"
	"flag"
	"sync"
	"testing"
	"time"

	"github.com/redis/rueidis"
	"github.com/redis/rueidis/rueidislock"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func options(server int) rueidis.ClientOption { return rueidis.MustParseURL(flag.Arg(server)) }

func connect(t *testing.T, o rueidis.ClientOption) rueidis.Client {
	c := must(rueidis.NewClient(o))
	t.Cleanup(c.Close)
	return c
}

func await(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for began := time.Now(); !ok(); time.Sleep(5 * time.Millisecond) {
		if time.Since(began) > time.Minute {
			t.Fatal("waited in vain for", what)
		}
	}
}

func TestCache(t *testing.T) {
	ctx, writer, broadcast := t.Context(), connect(t, options(1)), options(0)
	broadcast.ClientTrackingOptions = []string{"PREFIX", "cache:", "BCAST"}
	for _, reader := range []rueidis.Client{connect(t, options(0)), connect(t, broadcast)} {
		for _, value := range []string{"1", "2", "3"} {
			must(writer.Do(ctx, writer.B().Mset().KeyValue().KeyValue("cache:a", value).KeyValue("cache:b", value).Build()).ToString())
			await(t, "GET from the cache", func() bool {
				reply := reader.DoCache(ctx, reader.B().Get().Key("cache:a").Cache(), time.Hour)
				return must(reply.ToString()) == value && reply.IsCacheHit()
			})
			await(t, "MGET from the cache", func() bool {
				reply := must(rueidis.MGetCache(reader, ctx, time.Hour, []string{"cache:a", "cache:b", "cache:c"}))["cache:b"]
				return must(reply.ToString()) == value && reply.IsCacheHit()
			})
		}
	}
}

func TestAutomaticPipelines(t *testing.T) {
	c := connect(t, options(0))
	var callers sync.WaitGroup
	for range 500 {
		callers.Go(func() { must(c.Do(t.Context(), c.B().Incr().Key("calls").Build()).AsInt64()) })
	}
	callers.Wait()
	if n := must(c.Do(t.Context(), c.B().Getdel().Key("calls").Build()).AsInt64()); n != 500 {
		t.Errorf("%d calls have counted", n)
	}
}

func TestShardChannels(t *testing.T) {
	ctx, subscriber, publisher := t.Context(), connect(t, options(0)), connect(t, options(1))
	messages := make(chan string, 1)
	go func() {
		err := subscriber.Receive(ctx, subscriber.B().Ssubscribe().Channel("news").Build(), func(m rueidis.PubSubMessage) { messages <- m.Message })
		messages <- err.Error()
	}()
	await(t, "the subscriber", func() bool {
		return must(publisher.Do(ctx, publisher.B().PubsubShardnumsub().Channel("news").Build()).AsIntMap())["news"] == 1
	})
	n := must(publisher.Do(ctx, publisher.B().Spublish().Channel("news").Message("hello").Build()).AsInt64())
	if got := <-messages; n != 1 || got != "hello" {
		t.Errorf("%d subscribers have got %q", n, got)
	}
}

// newLocker returns a locker, and a channel that gets a signal after each of its invalidations.
func newLocker(t *testing.T, server int) (rueidislock.Locker, <-chan struct{}) {
	invalidated := make(chan struct{}, 1)
	build := func(o rueidis.ClientOption) (rueidis.Client, error) {
		inform := o.OnInvalidations
		o.OnInvalidations = func(keys []rueidis.RedisMessage) {
			inform(keys)
			select {
			case invalidated <- struct{}{}:
			default:
			}
		}
		return rueidis.NewClient(o)
	}
	locker := must(rueidislock.NewLocker(rueidislock.LockerOption{
		ClientBuilder: build, ClientOption: options(server), KeyMajority: 1, KeyValidity: time.Hour, TryNextAfter: time.Minute, NoLoopTracking: true,
	}))
	t.Cleanup(locker.Close)
	return locker, invalidated
}

// The second locker learns by an invalidation that the lock is free. The test waits for that
// itself. After a failed attempt, WithContext of rueidis 1.0.80 can forget its own waiter and then
// wait for ever, with Redis, too.
func TestLock(t *testing.T) {
	first, _ := newLocker(t, 0)
	second, invalidated := newLocker(t, 1)
	_, unlock, err := first.WithContext(t.Context(), "lock")
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := second.TryWithContext(t.Context(), "lock"); !errors.Is(err, rueidislock.ErrNotLocked) {
		t.Fatalf("a lock that is taken: %v", err)
	}
	time.AfterFunc(100*time.Millisecond, unlock)
	for {
		select {
		case <-invalidated:
		case <-time.After(time.Minute):
			t.Fatal("waited in vain for an invalidation")
		}
		_, release, err := second.TryWithContext(t.Context(), "lock")
		if err == nil {
			release()
			return
		}
		if !errors.Is(err, rueidislock.ErrNotLocked) {
			t.Fatal(err)
		}
	}
}
