package runner

import "time"

const (
	// aheadLength limits how many operations may be due before a client takes them. The pacer then
	// waits, but the operations keep their due times.
	aheadLength = 1 << 16
	// finestPace is the minimum time between two wake-ups. Operations that become due in between
	// are released together.
	finestPace = 50 * time.Microsecond
)

// pacer releases the due times of operations.
type pacer struct {
	due chan time.Time // closed at the end

	start, end time.Time
	rate       float64
	quit       chan struct{}
	ended      chan struct{}
}

func newPacer(start, end time.Time, rate float64, sleep func(time.Duration)) *pacer {
	p := &pacer{due: make(chan time.Time, aheadLength), start: start, end: end, rate: rate, quit: make(chan struct{}), ended: make(chan struct{})}
	p.due <- start
	go p.run(sleep)
	return p
}

// at returns when operation n is due. The first one is number 0.
func (p *pacer) at(n int64) time.Time {
	return p.start.Add(time.Duration(float64(n) / p.rate * float64(time.Second)))
}

// run releases the operations after the first. It ends when the time is over. Some operations may
// not have been released by then.
func (p *pacer) run(sleep func(time.Duration)) {
	defer close(p.ended)
	defer close(p.due)
	over := time.NewTimer(time.Until(p.end))
	defer over.Stop()
	for n := int64(1); ; n++ {
		due := p.at(n)
		if !due.Before(p.end) {
			return
		}
		if early := time.Until(due); early > 0 {
			sleep(max(early, finestPace))
		}
		select {
		case p.due <- due:
		case <-over.C:
			return
		case <-p.quit:
			return
		}
	}
}

// stop stops the pacer and waits for it.
func (p *pacer) stop() {
	close(p.quit)
	<-p.ended
}

// number returns the first operation that is not due before t.
func (p *pacer) number(t time.Time) int64 {
	n := int64(t.Sub(p.start).Seconds() * p.rate)
	for n > 0 && !p.at(n-1).Before(t) {
		n--
	}
	for p.at(n).Before(t) {
		n++
	}
	return n
}
