package leader

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/fastpath"
)

// termsOf sends a read of a key, and returns the terms of the answer if that comes at once.
func (o *one) termsOf(key string, q txn.ReadRequest) (t fastpath.Terms, answered bool) {
	o.replies, q.Keys = nil, [][]byte{[]byte(key)}
	o.send(wire.KindRead, enc(&q))
	var r txn.ReadReply
	if len(o.replies) != 1 || txn.ReadReplyBody.Decode(o.replies[0].Body, &r) != nil {
		return t, false
	}
	return fastpath.ParseTerms(r.Terms)
}

func TestOnlyAServingLeaderLeavesItToTheClient(t *testing.T) {
	for name, c := range map[string]struct {
		terms      Terms
		asks, want bool
	}{
		"a new client":  {terms, true, true},
		"an old client": {terms, false, false},
		"old followers": {Terms{View: terms.View}, true, false},
		"another view":  {Terms{View: terms.View + 3, Incarnations: terms.Incarnations}, true, false},
	} {
		o := newOne(t)
		o.Followed(terms, 0)
		o.Followed(c.terms, 0)
		if got, answered := o.termsOf("k", txn.ReadRequest{Linearizable: true, Asks: c.asks}); answered != c.want || got.Unconfirmed != c.want {
			t.Errorf("%s: answered %v, %+v", name, answered, got)
		}
	}
}
