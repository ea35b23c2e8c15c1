package sim

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/anodekv/anode/bench/check"
)

// Numbers of keys that do not depend on the plan. They are small so that transactions conflict.
const (
	opening  = 100 // initial balance
	pairs    = 3
	counters = 2
)

func register(i int) string { return "r" + strconv.Itoa(i) }
func list(i int) string     { return "l" + strconv.Itoa(i) }
func account(i int) string  { return "a" + strconv.Itoa(i) }
func counter(i int) string  { return "n" + strconv.Itoa(i) }

// keysOf returns the first n keys of a kind.
func keysOf(n int, key func(int) string) (keys []string) {
	for i := range n {
		keys = append(keys, key(i))
	}
	return keys
}

func bytesOf(keys []string) (raw [][]byte) {
	for _, key := range keys {
		raw = append(raw, []byte(key))
	}
	return raw
}

// next starts the client's next transaction.
func (c *client) next() {
	if c.s.stopping || c.busy || c.s.nemesis.deposal.directs(c) || c.trespass() {
		return
	}
	r := c.s.w.rand
	switch n := r.Intn(100); {
	case c.s.w.chance(expiringShare):
		c.useExpiring()
	case c.s.w.chance(updateShare):
		all := contestants()
		c.contend(all[r.Intn(len(all))], func(check.Outcome) { c.done() })
	case n < 12 && c.followsMove():
		c.recallMove()
	case n < 20:
		a := c.begin()
		a.read(true, func() { a.end(check.Committed) }, register(r.Intn(c.s.plan().Registers)))
	case n < 30:
		a := c.begin()
		a.put(register(r.Intn(c.s.plan().Registers)), c.padded())
		a.commit()
	case n < 32:
		c.insert(register(r.Intn(c.s.plan().Registers)))
	case n < 34:
		c.swap(register(r.Intn(c.s.plan().Registers)))
	case n < 38:
		a := c.begin()
		a.delete(register(r.Intn(c.s.plan().Registers)))
		a.commit()
	case n < 53:
		c.transfer()
	case n < 58:
		c.audit()
	case n < 67:
		c.appendLists()
	case n < 70:
		c.add()
	case n < 78:
		c.skew()
	case n < 90:
		c.changeSet()
	case n < 94:
		c.recall()
	default:
		c.increment()
	}
}

// transfer transfers money between two accounts, usually on different shards.
func (c *client) transfer() {
	r, accounts := c.s.w.rand, c.s.plan().Accounts
	from := r.Intn(accounts)
	c.transferBetween(from, (from+1+r.Intn(accounts-1))%accounts)
}

func (c *client) transferBetween(from, to int) {
	a := c.begin()
	a.read(false, func() {
		amount := int64(1 + c.s.w.rand.Intn(5))
		a.put(account(from), fmt.Sprint(balance(a.value[account(from)])-amount, " ", c.padded()))
		a.put(account(to), fmt.Sprint(balance(a.value[account(to)])+amount, " ", c.unique()))
		a.commit()
	}, account(from), account(to))
}

// balance parses an account: an amount, and a token that makes the value unique. Accounts that were
// never written have the initial balance.
func balance(v check.Value) int64 {
	n, err := parseBalance(v)
	if err != nil {
		panic(err)
	}
	return n
}

func parseBalance(v check.Value) (int64, error) {
	if !v.Present {
		return opening, nil
	}
	amount, _, _ := strings.Cut(v.Data, " ")
	n, err := strconv.ParseInt(amount, 10, 64)
	if err != nil {
		return 0, fmt.Errorf("malformed account %q: %w", v.Data, err)
	}
	return n, nil
}

// audit reads all accounts in one read-only transaction.
func (c *client) audit() {
	keys := keysOf(c.s.plan().Accounts, account)
	if c.s.w.chance(0.5) {
		c.view(keys...)
	} else {
		c.viewInSteps(keys[:len(keys)/2], keys[len(keys)/2:])
	}
}

// Situations of read-only transactions.
const (
	readOnlyOneRound  = "read-only transaction over several shards in one round"
	readOnlyInSteps   = "read-only transaction of several steps without validation"
	readOnlyValidated = "read-only transaction validated"
)

// view reads keys in one read-only transaction, like the SDK's View.
func (c *client) view(keys ...string) {
	a := c.begin()
	a.read(true, func() {
		if !a.consistent {
			c.s.c.situations[readOnlyValidated]++
			a.commit()
			return
		}
		if !c.sameShard(keys) {
			c.s.c.situations[readOnlyOneRound]++
		}
		a.end(check.Committed)
	}, keys...)
}

// viewInSteps reads some keys after others, like an Update of the SDK that writes nothing.
func (c *client) viewInSteps(steps ...[]string) {
	a, done := c.begin(), 0
	var next func()
	next = func() {
		switch {
		case done < len(steps):
			done++
			a.read(false, next, steps[done-1]...)
		case a.span.Holds():
			c.s.c.situations[readOnlyInSteps] += done - 1
			a.end(check.Committed)
		default:
			a.commit()
		}
	}
	next()
}

func (c *client) sameShard(keys []string) bool {
	g := c.s.c.groupOf([]byte(keys[0]))
	return !slices.ContainsFunc(keys, func(key string) bool { return c.s.c.groupOf([]byte(key)) != g })
}

// appendLists appends a token to one or two lists.
func (c *client) appendLists() {
	r, lists := c.s.w.rand, c.s.plan().Lists
	first := r.Intn(lists)
	keys := []string{list(first)}
	if r.Intn(2) == 0 {
		keys = append(keys, list((first+1+r.Intn(lists-1))%lists))
	}
	a := c.begin()
	if r.Intn(2) == 0 {
		a.appendUnread(keys)
		return
	}
	a.read(false, func() {
		for _, k := range keys {
			a.append(k, c.unique())
		}
		a.commit()
	}, keys...)
}

// skew allows at most one key of a pair to exist. It reads both, and creates one only if the other
// is absent. Only the validation of absent keys prevents that both exist.
func (c *client) skew() {
	r := c.s.w.rand
	p := r.Intn(pairs)
	one, other := fmt.Sprintf("s%d-0", p), fmt.Sprintf("s%d-1", p)
	if r.Intn(2) == 0 {
		one, other = other, one
	}
	a := c.begin()
	a.read(false, func() {
		switch {
		case a.value[one].Present && a.value[other].Present:
			a.forbidden = "a transaction that saw both keys of a pair" // a transaction that fails may have seen it
		case a.value[one].Present:
			a.delete(one)
		case !a.value[other].Present:
			a.put(one, c.unique())
		}
		a.commit()
	}, one, other)
}

// increment adds one to a counter. It detects requests that are executed twice.
func (c *client) increment() {
	key := counter(c.s.w.rand.Intn(counters))
	a := c.begin()
	a.read(false, func() {
		n, _ := check.Decimal(a.value[key])
		a.put(key, strconv.FormatInt(n+1, 10))
		a.commit()
	}, key)
}

// readAll reads every key of the workload with linearizable reads.
func (c *client) readAll(then func(map[string]check.Value)) {
	p := c.s.plan()
	keys := slices.Concat(keysOf(p.Registers, register), keysOf(p.Lists, list), keysOf(p.Accounts, account),
		keysOf(counters, counter), sums)
	a := c.begin()
	a.read(true, func() {
		values := a.value
		a.commit()
		then(values)
	}, keys...)
}
