package sim

import (
	"context"
	"fmt"
	"strings"

	"github.com/anodekv/anode/internal/wire"
)

// payer is a program whose calls need the faulty shard.
type payer struct {
	o *shardOutage
	*caller
	forms []paymentForm
}

// payerKind says when a payer calls, and with which deadlines.
type payerKind struct {
	name  string
	start func(payer)
}

var payerKinds = []payerKind{
	{"new", payer.comeAndGo},
	{"busy", payer.keepBusy},
	{"far", payer.callFromAfar},
	{"impatient", payer.giveUpSoon},
	{"idle", payer.pauseAndReturn},
	{"dying", payer.die},
}

const (
	farTrip = 300 * wire.Millisecond
	// noDeadline is the timeout of a call that must outlast the outage.
	noDeadline = 2 * healing
)

// addPayer starts a payer with one or two forms of payment.
func (o *shardOutage) addPayer(kind payerKind) {
	p := payer{o: o, caller: o.newClient()}
	var names []string
	for range 1 + o.w.rand.Intn(2) {
		form := paymentForms[o.w.rand.Intn(len(paymentForms))]
		p.forms, names = append(p.forms, form), append(names, form.name)
	}
	o.payers = append(o.payers, fmt.Sprintf("client %d, %s: %s", p.id, kind.name, strings.Join(names, "; ")))
	kind.start(p)
}

// comeAndGo has another client each second, which makes one payment. Some have called all shards
// before the outage, and some close when they are done.
func (p payer) comeAndGo() {
	o := p.o
	for at := o.begins; at < o.ends; at = at.Add(wire.Second) {
		one := p
		if o.w.chance(0.7) {
			one.caller = o.newClient()
			one.do(one.openSessions, func() {})
		} else {
			one.caller = nil
		}
		o.at(at.Add(o.w.between(0, wire.Second/2)), func() {
			if one.caller == nil {
				one.caller = o.newClient()
			}
			one.do(one.payOnce, func() {})
		})
	}
}

func (p payer) openSessions(ctx context.Context) {
	for g := range faultyShard + 1 {
		p.Expect(p.DB.Put(ctx, p.o.key(g, "session", p.id), nil))
	}
}

func (p payer) payOnce(context.Context) {
	p.pay(p.drawTimeout(wire.Second, 3*wire.Second))
	if p.o.w.chance(0.5) {
		p.Expect(p.DB.Close())
	}
}

// keepBusy pays in bursts, whose calls share requests.
func (p payer) keepBusy() {
	p.crowded = true
	p.repeat(p.o.ends, 4*paymentPace, 6, wire.Second, 3*wire.Second)
}

func (p payer) giveUpSoon() {
	p.repeat(p.o.ends, paymentPace, 1, wire.Millisecond, 500*wire.Millisecond)
}

// pauseAndReturn knows the hot keys, but has not noticed the outage when it pays again.
func (p payer) pauseAndReturn() {
	o := p.o
	p.repeat(o.begins.Add(-pauseBound/2), paymentPace, 3, wire.Second, 3*wire.Second)
	o.at(o.begins.Add(o.w.between(0, outageTime/2)), func() {
		p.repeat(o.w.now.Add(wire.Second), 10*paymentPace, 3, wire.Second, 3*wire.Second)
	})
}

// die crashes while its first payments of the outage are under way.
func (p payer) die() {
	o := p.o
	crash := o.begins.Add(o.w.between(0, 10*paymentPace))
	p.repeat(crash, paymentPace, 2, wire.Second, 3*wire.Second)
	o.at(crash, func() {
		p.restart()
		o.crashOver = o.w.now.Add(pauseBound)
	})
}

// callFromAfar makes one payment after the other.
func (p payer) callFromAfar() {
	o := p.o
	o.farTrip = farTrip
	near, host := o.c.net.distance, p.port.host
	o.c.net.distance = func(from, to int) wire.Duration {
		if from == host || to == host {
			return farTrip / 2
		}
		return near(from, to)
	}
	p.do(func(context.Context) {
		for o.w.now < o.ends {
			p.pay(p.drawTimeout(wire.Second, 4*wire.Second))
		}
	}, func() {})
}

// repeat begins some payments at a pace, until a time. The caller is busy until all have ended.
func (p payer) repeat(until wire.Time, pace wire.Duration, calls int, least, most wire.Duration) {
	p.caller = p.newCaller(p.id)
	p.do(func(context.Context) {
		running := 0
		for ; p.o.w.now < until; p.awaitBeat(pace) {
			for range calls {
				running++
				p.Env.Go(func() {
					p.pay(p.drawTimeout(least, most))
					running--
				})
			}
		}
		for running > 0 {
			p.pause(paymentPace)
		}
	}, func() {})
}

// drawTimeout lets some calls outlast the outage.
func (p payer) drawTimeout(least, most wire.Duration) wire.Duration {
	if p.o.w.chance(0.1) {
		return noDeadline
	}
	return p.o.w.between(least, most)
}

// awaitBeat sleeps until the next multiple of a time. So callers write at once, and keys get hot.
func (c *caller) awaitBeat(pace wire.Duration) {
	c.pause(pace - wire.Duration(c.s.w.now)%pace)
	for c.s.w.now%wire.Time(pace) > wire.Time(pace/2) { // its clock is fast
		c.pause(pace / 100)
	}
}
