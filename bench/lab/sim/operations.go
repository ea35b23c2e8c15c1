package sim

import (
	"strconv"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc/coordinator"
)

// operationDone is the situation of a transaction whose operations the shards have evaluated.
const operationDone = "operations committed"

// The sums are numbers to which clients add without reading them. Each transaction adds 1 to both
// sums, so they are always equal. tickets is a number whose additions return the sum. No two of
// them may return the same one. Sums are not part of the history, because it could not say what an
// addition with an unknown outcome has written.
var sums = []string{"p0", "p1"}

const tickets = "t"

// sumChecks counts the additions to the sums, and has the tickets that were returned.
type sumChecks struct {
	committed, unknown int64
	tickets            map[int64]bool
}

// operate adds an operation to the transaction.
func (a *attempt) operate(key string, op txn.Operation, value, old string) {
	a.write = append(a.write, txn.Write{Key: []byte(key), Op: op, Value: []byte(value), Old: []byte(old)})
}

// insert sets a register that does not exist.
func (c *client) insert(key string) {
	a, value := c.begin(), c.unique()
	a.operate(key, txn.OpIfAbsent, value, "")
	a.txn.Ops = append(a.txn.Ops, check.Read(key, check.Absent), check.Write(key, value))
	a.commit()
}

// swap reads a register, and sets it if it still has the same value.
func (c *client) swap(key string) {
	a, value := c.begin(), c.padded()
	a.read(false, func() {
		if old := a.value[key]; old.Present {
			a.reads = nil
			a.operate(key, txn.OpIfEqual, value, old.Data)
			a.txn.Ops = append(a.txn.Ops, check.Write(key, value))
		}
		a.commit()
	}, key)
}

// appendUnread appends a token to lists that the transaction has not read.
func (a *attempt) appendUnread(keys []string) {
	for _, k := range keys {
		token := a.c.unique()
		a.operate(k, txn.OpAppend, " "+token, "")
		a.txn.Ops = append(a.txn.Ops, check.Append(k, token))
	}
	a.commit()
}

// add adds to the sums, compares them, or draws a ticket.
func (c *client) add() {
	a := c.begin()
	switch c.s.w.rand.Intn(5) {
	case 0:
		a.read(false, func() {
			if a.value[sums[0]] != a.value[sums[1]] && !c.s.memory.void {
				a.forbidden = "a transaction that saw two different sums"
			}
			a.commit()
		}, sums...)
	case 1:
		a.operate(tickets, txn.OpAdd, "1", "")
		a.commit()
	default:
		a.addToSums()
	}
}

func (a *attempt) addToSums() {
	a.adds = true
	for _, key := range sums {
		a.operate(key, txn.OpAdd, "1", "")
	}
	a.commit()
}

// operated checks a committed transaction with operations.
func (c *client) operated(a *attempt, done *coordinator.Completion) {
	c.s.c.situations[operationDone]++
	if string(a.write[0].Key) != tickets || c.s.memory.void {
		return
	}
	if seen := c.s.sums.tickets; len(done.Sums) != 1 || seen[done.Sums[0]] {
		c.s.w.fail("client %d: an addition returned %v, like an earlier one", c.id, done.Sums)
	} else {
		seen[done.Sums[0]] = true
	}
}

// count counts an addition to the sums.
func (s *sumChecks) count(outcome check.Outcome) {
	switch outcome {
	case check.Committed:
		s.committed++
	case check.Unknown:
		s.unknown++
	}
}

// judge returns what is wrong with the sums at the end of a run, or "". If acknowledged writes may
// be lost, whole transactions are, and the sums are still equal.
func (s *sumChecks) judge(final map[string]check.Value, lossy bool) string {
	if lossy {
		if a, b := final[sums[0]], final[sums[1]]; a != b {
			return "the sums are " + a.String() + " and " + b.String()
		}
		return ""
	}
	for _, key := range sums {
		n, err := check.Decimal(final[key])
		if err != nil || n < s.committed || n > s.committed+s.unknown {
			return "the sum " + key + " is " + final[key].String() + " after " + strconv.FormatInt(s.committed, 10) +
				" additions and " + strconv.FormatInt(s.unknown, 10) + " with an unknown outcome"
		}
	}
	return ""
}

// recorded reports whether a key is part of the history.
func recorded(key string) bool { return key != sums[0] && key != sums[1] && key != tickets }
