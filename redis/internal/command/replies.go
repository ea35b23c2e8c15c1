package command

import (
	"bytes"
	"encoding/binary"
	"strings"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/redis/internal/encoding"
	"github.com/anodekv/anode/redis/internal/resp"
)

const (
	// maxQuestionBytes bounds the arguments of a command whose reply is kept.
	maxQuestionBytes = 4 << 10
	// A reply may take one of replyShare parts of the memory for all.
	replyShare = 32
)

// repeatable has the commands whose reply follows from the elements of their collections alone.
var repeatable = func() map[*Command]bool {
	m := map[*Command]bool{}
	for name := range strings.FieldsSeq(`hget hmget hexists hstrlen hgetall hkeys hvals
		sismember smismember smembers lindex lpos lrange xrange xrevrange
		zscore zmscore zrank zrevrank zcount zlexcount zrange zrevrange
		zrangebyscore zrevrangebyscore zrangebylex zrevrangebylex
		sunion sinter sdiff sintercard zunion zinter zdiff zintercard`) {
		m[byName[name]] = true
	}
	return m
}()

// Replies keeps the latest replies to reads of collections. It is safe for concurrent use.
//
// Each change of an element also writes the root. So a reply stays right for as long as each root
// is that of the same write. A command that finds such a reply reads only the roots, which its
// transaction validates like any other reads. Only transactions without writes take part.
type Replies struct{ cache }

// NewReplies returns replies that take about limit bytes at most.
func NewReplies(limit int) *Replies { return &Replies{newCache(limit, limit/replyShare)} }

// Reply is a reply that a transaction has computed. Root and elements may not have agreed, so it
// counts only if the transaction succeeds.
type Reply struct {
	question string
	// answer is the origins of the roots, and the bytes for the client.
	answer []byte
}

// questionOf returns the key of a command's reply, or "" if none is kept.
func questionOf(db encoding.DB, cmd *Command, args [][]byte, w *resp.Writer) string {
	if !repeatable[cmd] {
		return ""
	}
	q := append(make([]byte, 0, 128), byte(db), 2)
	if w.RESP3 {
		q[1] = 3
	}
	for _, arg := range args {
		if len(q)+len(arg) > maxQuestionBytes {
			return ""
		}
		q = append(binary.AppendUvarint(q, uint64(len(arg))), arg...)
	}
	return string(q)
}

// runOrRepeat runs a command, unless its reply is known.
func (c *Command) runOrRepeat(in *call) {
	if !in.store.Replies.repeat(in, c) {
		c.run(in)
	}
}

// repeat answers a command with a kept reply, and reports whether it could. r may be nil.
func (r *Replies) repeat(c *call, cmd *Command) bool {
	if r == nil {
		return false
	}
	question := questionOf(c.db, cmd, c.args, c.w)
	if question == "" {
		return false
	}
	answer := r.get(question)
	if answer == nil {
		return false
	}
	keys := cmd.AppendKeys(nil, c.db, c.args)
	values := c.getAll(keys...)
	origins := originsOf(c.tx, keys)
	reply, same := bytes.CutPrefix(answer, origins)
	if origins == nil || !same {
		return false
	}
	for i, key := range keys {
		root, _ := encoding.DecodeRoot(values[i])
		c.requireOwner(key, root.ID)
	}
	c.hold(len(reply))
	c.w.Buf = append(c.w.Buf, reply...)
	return true
}

// originsOf returns the origins of roots that a transaction has read. It returns nil if one of them
// does not vouch for its elements.
func originsOf(tx *client.Txn, keys []string) (origins []byte) {
	for _, key := range keys {
		value, origin := extra.Of(tx).Stored(key)
		if value == nil {
			return nil
		}
		// The elements of a renamed collection can be at another shard, which can lose them alone.
		if root, _ := encoding.DecodeRoot(value); root.Tag != key {
			return nil
		}
		origins = append(origins, origin[:]...)
	}
	return origins
}

// Note adds the reply of a command that has just run to a list, if it is worth keeping. The reply
// is in w from begin on.
func (r *Replies) Note(list []Reply, tx *client.Txn, db encoding.DB, cmd *Command, args [][]byte, w *resp.Writer, begin int) []Reply {
	question, reply := questionOf(db, cmd, args, w), w.Buf[begin:]
	if question == "" || len(reply) > r.maxValue || reply[0] == '-' {
		return list
	}
	origins := originsOf(tx, cmd.AppendKeys(nil, db, args))
	if origins == nil || bytes.HasPrefix(r.get(question), origins) {
		return list
	}
	return append(list, Reply{question, append(origins, reply...)})
}

// Keep keeps the replies of a transaction that has succeeded.
func (r *Replies) Keep(list []Reply) {
	for _, reply := range list {
		r.set(reply.question, reply.answer)
	}
}
