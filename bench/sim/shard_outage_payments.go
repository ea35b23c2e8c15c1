package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// Situations of payments.
const (
	paymentUnavailable = "payment that has ended as unavailable in an outage"
	paymentOutlasted   = "payment that has committed after an outage"
)

const (
	// withdrawnAfter is the time after which a payment must have been withdrawn.
	withdrawnAfter = 2 * wire.Second
	// earlyMargin allows for the drift of a client's clock.
	earlyMargin = 0.03
	// maxQueueing bounds the calls that need a slow shard and may take turns. Turns are served by
	// age, and each lasts for some slow round trips. So enough such calls explain any pause.
	maxQueueing = 2
)

// payment is one call of a payer. It adds 1 to an account at a healthy shard, to a payee at the
// faulty one, and perhaps to hot keys. No other payment has its account or its payee.
type payment struct {
	form           *paymentForm
	account, payee string
	fees           []string
	// hot is the hot key of the first shard.
	hot          string
	process      *process
	began, ended wire.Time // ended is 0 until the call returns
	timeout      wire.Duration
	err          error
}

func (p *payment) written() []string { return append([]string{p.account, p.payee}, p.fees...) }

func (p *payment) committed() bool { return p.ended != 0 && p.err == nil }

func (p *payment) String() string {
	return fmt.Sprintf("the call of client %d (%s, %s) from %.3f s with a timeout of %v",
		p.process.program.id, p.form.name, p.account, float64(p.began)/1e9, time.Duration(p.timeout))
}

// pay makes one payment, and judges its result.
func (c payer) pay(timeout wire.Duration) {
	o, n := c.o, len(c.o.payments)
	p := &payment{
		form: &c.forms[o.w.rand.Intn(len(c.forms))], process: c.process, began: o.w.now, timeout: timeout,
		account: o.key(wire.ShardID(c.id%2), "account", n), payee: o.key(faultyShard, "payee", n), hot: o.hotKey(0),
	}
	if !p.form.takesNoTurn {
		if o.slowTrip > 0 && o.queueing >= maxQueueing {
			c.pause(paymentPace)
			return
		}
		o.queueing++
		defer func() { o.queueing-- }()
	}
	for _, g := range p.form.fees {
		p.fees = append(p.fees, o.hotKey(g))
	}
	o.payments = append(o.payments, p)
	o.keys.add(p)
	ctx, cancel := c.Env.WithTimeout(context.Background(), time.Duration(timeout))
	defer cancel()
	p.err = p.form.call(ctx, c.DB, p)
	p.ended = o.w.now
	if p.err == nil {
		o.report.Committed++
		o.keys.paid(p.fees...)
	} else {
		o.report.Aborted++
	}
	if wrong := o.judgeResult(p); wrong != "" {
		o.w.fail("%v %s: %v", p, wrong, p.err)
	}
}

// judgeResult says what is wrong with the end of a call, or returns "".
func (o *shardOutage) judgeResult(p *payment) string {
	took := p.ended.Sub(p.began)
	e, _ := errors.AsType[*client.Error](p.err)
	switch {
	case p.err == nil:
		if o.within(p.began) && p.ended >= o.ends {
			o.c.situations[paymentOutlasted]++
		}
		return ""
	case p.timeout == noDeadline:
		return "fails"
	case errors.Is(p.err, client.ErrConflict) && e != nil && e.Context != nil && p.timeout-took < pauseBound:
		// Update does not begin a pause that would end after the deadline.
	case float64(took) < (1-earlyMargin)*float64(p.timeout):
		return "fails before its context ends"
	}
	switch {
	case !o.within(p.began) || !o.within(p.ended) || took < withdrawnAfter+o.slack() || o.slowTrip > 0:
	case o.keys.excused(p):
	case o.fault.answers && errors.Is(p.err, client.ErrOutcomeUnknown) && !o.keys.holders.withdrawnBefore(e.Txn, p.ended.Add(-pauseBound)):
	case !errors.Is(p.err, client.ErrUnavailable) && !(p.form.single && errors.Is(p.err, client.ErrOutcomeUnknown)):
		return "must end as unavailable"
	case e == nil || e.Shard != int64(faultyShard):
		return "must name the faulty shard"
	default:
		o.c.situations[paymentUnavailable]++
	}
	return ""
}

// judgeBooks checks in a cluster at rest that each payment was applied as its caller was told.
func (o *shardOutage) judgeBooks() error {
	fees := o.keys.fees()
	for _, p := range o.payments {
		applied := o.number(p.payee)
		possible := []int64{0}
		switch {
		case p.form.readOnly:
		case p.committed():
			possible = []int64{1}
		case p.ended == 0 || errors.Is(p.err, client.ErrOutcomeUnknown):
			possible = []int64{0, 1}
		}
		if debited := o.number(p.account); !slices.Contains(possible, applied) || debited != applied && !p.form.single {
			return fmt.Errorf("%v has returned %v, and was applied %d times to its account and %d times to its payee", p, p.err, debited, applied)
		}
		for _, key := range p.fees {
			fees[key] += applied
		}
	}
	for g := range faultyShard + 1 {
		if key := o.hotKey(g); o.number(key) != fees[key] {
			return fmt.Errorf("%s is %d after %d payments", key, o.number(key), fees[key])
		}
	}
	return nil
}

// number returns the number at a key, in a cluster at rest.
func (o *shardOutage) number(key string) int64 {
	s := o.c.shards[o.c.shardOf([]byte(key))][0]
	n, _ := txn.ParseNumber(s.engine.Participant().Value([]byte(key)).Value)
	return n
}
