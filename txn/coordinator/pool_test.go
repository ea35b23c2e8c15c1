package coordinator

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// What Ready returns is valid until the next call, even if operations end and begin meanwhile. For
// example, a request may be answered after a copy of it was returned and before that copy is sent.
func TestWhatIsHandedOutStaysAsItIs(t *testing.T) {
	if why := changesHandedOut(single(t, func(*Config) {})); why != "" {
		t.Error(why)
	}
}

// changesHandedOut returns which part of a result of Ready has changed before the next call, or "".
func changesHandedOut(c *Coordinator) string {
	ask := func(token uint64) (nonce uint64) {
		c.Read(0, token, txn.KeyRead{Keys: [][]byte{fmt.Appendf(nil, "key%d", token), []byte("other")}})
		return c.nonce
	}
	answer := func(nonce uint64) {
		value := txn.Value{Found: true, Value: fmt.Append(nil, nonce)}
		c.Step(0, Target{}, wire.KindReadReply, enc(&txn.ReadReply{Nonce: nonce, Values: []txn.Value{value, value}}))
	}
	for token := uint64(0); token < 30; token += 3 {
		first := ask(token)
		r := c.Ready()
		asked := bytes.Clone(r.Send[0].Body)
		due, _ := c.NextDeadline()
		c.Tick(due) // asks again
		answer(first)
		second := ask(token + 1)
		if !bytes.Equal(r.Send[0].Body, asked) {
			return "what was handed out has changed before the next Ready"
		}
		r = c.Ready()
		last := len(r.Send) - 1 // the copy may go to two replicas
		if last < 1 || !bytes.Equal(r.Send[last-1].Body, asked) || bytes.Equal(r.Send[last].Body, asked) {
			return fmt.Sprintf("a copy of %q, which was answered meanwhile, is to be sent as %v", asked, r.Send)
		}
		asked = bytes.Clone(r.Send[last].Body)
		values := r.Done[0].Values
		answer(second)
		ask(token + 2)
		c.Cancel(0, token+2)
		for _, v := range values {
			if string(v.Value) != fmt.Sprint(first) {
				return fmt.Sprintf("a value of read %d became %q before the next Ready", first, v.Value)
			}
		}
		if !bytes.Equal(r.Send[last].Body, asked) {
			return "what was handed out has changed before the next Ready"
		}
		c.Ready()
	}
	return ""
}

// The pool does not keep large bodies.
func TestLargeBodiesAreNotKept(t *testing.T) {
	c := single(t, func(*Config) {})
	for n := range uint64(100) {
		work := putWork("k")
		work.Writes[0].Value = make([]byte, 1<<16)
		c.Commit(0, n, Commit{Work: work})
		c.Ready()
		committed(c, 3+n)
		c.Ready()
	}
	for _, k := range c.pool.requests.free {
		if cap(k.Body) > maxPooledBody {
			t.Errorf("%d bytes are kept", cap(k.Body))
		}
	}
	if n := len(c.pool.requests.free); n == 0 || n > 10 {
		t.Errorf("%d calls are kept, of one at a time", n)
	}
}
