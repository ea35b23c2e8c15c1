package lock

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/internal/env"
)

var (
	errPaused     = errors.New("this process did not run")
	errUnanswered = errors.New("its shard has not answered")
	errBroken     = fmt.Errorf("%w: its keys were deleted, or have expired", ErrLost)
)

// trusted is for how long a renewal holds from when it was sent. The rest of the time to live is
// for the clocks of the nodes, and for the owner to stop.
func (p *place) trusted() time.Duration { return p.ttl / 6 * 5 }

// keeper renews a place.
type keeper struct {
	place *place
	// doubt ends the place when its last renewal holds no longer. The next owner may begin soon
	// after that, so it must not depend on a call that returns.
	doubt env.Timer
	// obstacle says why there is no later renewal.
	obstacle atomic.Pointer[error]
}

// keep begins to renew a place, whose commit was sent at some time. It fails if that is too long
// ago.
func (p *place) keep(sent time.Time) error {
	p.renewed.Store(&sent)
	p.prolonged.Store(&sent)
	if err := p.lapse(); err != nil {
		return err
	}
	k := &keeper{place: p}
	k.obstacle.Store(&errPaused)
	k.doubt = p.env.After(p.trusted()-p.env.Since(sent), k.giveUp)
	p.env.Go(func() { k.run(sent) })
	return nil
}

// lapse returns an ErrLost if the last renewal holds no longer. After a pause of the process, a
// caller can run before the timer does.
func (p *place) lapse() error {
	if sent := p.renewed.Load(); sent != nil && p.env.Since(*sent) >= p.trusted() {
		return fmt.Errorf("%w: it was not renewed in time", ErrLost)
	}
	return nil
}

// run renews the place after each third of its time to live, until it ends.
func (k *keeper) run(sent time.Time) {
	defer k.doubt.Stop()
	p := k.place
	pause := p.ttl/3 - p.env.Since(sent)
	for env.Sleep(p.held, p.env, pause) {
		k.obstacle.CompareAndSwap(&errPaused, &errUnanswered)
		owned := p.owns.Load()
		sent := p.env.Now()
		err := p.renewAt(p.background, sent)
		if err == nil {
			p.renewed.Store(&sent)
			k.obstacle.Store(&errPaused)
			k.doubt.Reset(p.trusted() - p.env.Since(sent))
			pause = p.ttl/3 - p.env.Since(sent)
			continue
		}
		k.obstacle.Store(&err)
		switch {
		case passes(err):
		case owned != p.owns.Load(): // it has renewed as a waiter, and the owner may have a new value
		case errors.Is(lostIfFailed(err), ErrLost):
			p.end(errBroken)
		default:
			k.giveUp()
		}
		pause = p.ttl / 50
	}
}

func (k *keeper) giveUp() {
	k.place.end(fmt.Errorf("%w: it was not renewed in time: %v", ErrLost, *k.obstacle.Load()))
}
