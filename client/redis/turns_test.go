package redis

import (
	"context"
	"testing"
	"time"
)

// A script of another server changes the key before each commit, for as long as it can.
func TestStarvedScriptGetsATurn(t *testing.T) {
	s := start(t, Config{})
	other := s.another()
	if err := s.fleet.Sync(t.Context()); err != nil {
		t.Fatal(err)
	}
	c, rival := s.dial(), other.dial()
	incr := "EVAL " + lua("return redis.call('incr', KEYS[1])") + " 1 "
	atCommit, goOn := make(chan struct{}), make(chan struct{})
	stop := &hook{"commit", func(ctx context.Context) context.Context {
		atCommit <- struct{}{}
		select {
		case <-goOn:
		case <-ctx.Done():
		}
		return ctx
	}}
	s.hook.Store(stop)
	c.send(incr + "n")
	for _, reply := range []string{"1", "2"} {
		<-atCommit
		rival.do(incr+"n", reply)
		time.Sleep(turnAfter)
		s.hook.Store(stop)
		goOn <- struct{}{}
	}
	<-atCommit
	other.await("the turn", other.fleet.HasTurns)
	rival.do(incr+"unrelated", "1")
	other.pause("put", rival, incr+"n")() // it asks for the next turn
	goOn <- struct{}{}
	c.expect("3")
	rival.expect("4")
	s.await("the end of the turns", func() bool { return !s.fleet.HasTurns() && !other.fleet.HasTurns() })
}
