// Package budget divides the memory of a Redis server among its connections and commands.
//
// Nobody waits for memory, so there is no deadlock. Whoever finds no room fails.
package budget

import (
	"fmt"
	"sync/atomic"
)

const (
	// grain is the unit in which accounts draw on a budget. They round down, so a small command
	// touches nothing that is shared, and runs even if the budget is used up.
	grain = 4 << 10
	// small is the size up to which an account may use the last eighth of a budget.
	small = 256 << 10
)

// Budget is an amount of memory. It is safe for concurrent use.
type Budget struct {
	limit int
	used  atomic.Int64
}

// New returns a budget of some bytes.
func New(limit int) *Budget { return &Budget{limit: limit} }

// Limit returns the size of the budget. One account can hold half of it.
func (b *Budget) Limit() int { return b.limit }

// Used returns how much of the budget the accounts hold.
func (b *Budget) Used() int { return int(b.used.Load()) }

// Tight reports whether memory that only saves time should be given back.
func (b *Budget) Tight() bool { return b.Used() > b.limit/4 }

// Account returns an empty account. That of a nil budget has no limit.
func (b *Budget) Account() Account { return Account{budget: b} }

// Error means that there is no room. Its text is a reply for a Redis client.
type Error struct {
	limit int
	alone bool // the account has reached its own limit
}

func (e *Error) Error() string {
	if e.alone {
		return fmt.Sprintf("OOM command not allowed when it needs more than %d bytes, half of this server's memory for commands", e.limit/2)
	}
	return fmt.Sprintf("OOM command not allowed when used memory > %d bytes, this server's limit for all commands and replies", e.limit)
}

// Account is the memory of one holder. It is not safe for concurrent use. The zero value has no
// limit. An account must be released at the end.
type Account struct {
	budget *Budget
	held   int
}

// Held returns the bytes of the account.
func (a *Account) Held() int { return a.held }

// Add is [Account.Set] for a difference, which may be negative.
func (a *Account) Add(bytes int) error { return a.Set(a.held + bytes) }

// Set changes the bytes of the account. If there is no room, it returns an [*Error] and has no
// effect.
func (a *Account) Set(bytes int) error {
	b, more := a.budget, a.growth(bytes)
	if b == nil || more <= 0 {
		a.Force(bytes)
		return nil
	}
	if bytes > b.limit/2 {
		return &Error{b.limit, true}
	}
	room := int64(b.limit)
	if bytes > small {
		room -= room / 8
	}
	for {
		used := b.used.Load()
		if used+more > room {
			return &Error{limit: b.limit}
		}
		if b.used.CompareAndSwap(used, used+more) {
			a.held = bytes
			return nil
		}
	}
}

// Force is [Account.Set] for memory that is taken already. It can exceed the budget.
func (a *Account) Force(bytes int) {
	if more := a.growth(bytes); more != 0 && a.budget != nil {
		a.budget.used.Add(more)
	}
	a.held = bytes
}

// Release gives everything back. The account can be used again.
func (a *Account) Release() { a.Force(0) }

func (a *Account) growth(bytes int) int64 { return int64(bytes/grain-a.held/grain) * grain }
