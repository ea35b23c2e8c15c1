package redis

import (
	"fmt"
	"slices"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/redis/internal/acl"
	"github.com/anodekv/anode/client/redis/internal/command"
	"github.com/anodekv/anode/client/redis/internal/encoding"
	"github.com/anodekv/anode/client/redis/internal/resp"
)

// sharedRead is the result of an XREAD, for the waiters that have asked the same. Without it, each
// reader of a stream would cost a round trip to the shard for each new entry.
type sharedRead struct {
	tx    *client.Txn // the result holds only there
	wait  *command.Wait
	reply *resp.Writer // not its bytes, which would outlive a failed transaction without an account
}

func (r *sharedRead) isFrom(tx *client.Txn) bool { return r != nil && r.tx == tx }

// shareReads gives a common sharedRead to those claimed waiters that get the same reply. Waiters
// that have failed get none, because they run in goroutines of their own.
func shareReads(requests []*request) {
	type question struct {
		user  *acl.User
		db    encoding.DB
		resp3 bool
		args  string
	}
	if len(requests) < 2 {
		return
	}
	reads := map[question]*sharedRead{}
	for _, r := range requests {
		if w := r.waiter; w.data.Name == "xread" && w.tried && !w.failed {
			q := question{r.user, w.db, w.reply.RESP3, fmt.Sprintf("%q", w.args)}
			if reads[q] == nil {
				reads[q] = new(sharedRead)
			}
			w.read = reads[q]
		}
	}
}

// hasConsumer reports whether an XREADGROUP waits for a key. It must learn that the key is gone.
func (b *blocked) hasConsumer(key string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	q := b.queues[key]
	return q != nil && slices.ContainsFunc(q.waiters, func(w *waiter) bool { return w.data.Name == "xreadgroup" })
}
