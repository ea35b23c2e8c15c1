package leader

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/testutil/mutant"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/turn"
	"github.com/anodekv/anode/txn/twopc"
)

// hotScenario is a rule of docs/design/hot-keys.md.
type hotScenario struct {
	rule, mutants string
	play          func(*hotShard)
}

// hotShard is a leader whose disks write only when a scenario says so.
type hotShard struct{ *guarded }

// panics ends a scenario at its first failure.
type panics struct{}

func (panics) Helper()                           {}
func (panics) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }
func (panics) Errorf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }

func newHotShard(level wire.Level) *hotShard {
	o := &hotShard{newGuardedAt(panics{}, level)}
	o.log(participant.Encode(wire.KindAdvance, enc(&twopc.Advance{Watched: true})))
	o.writeDisks()
	return o
}

func (s hotScenario) wrong() string {
	return mutant.Complaint(func() { s.play(newHotShard(feature.Newest)) })
}

func TestRulesOfHotKeys(t *testing.T) {
	for _, s := range slices.Concat(lastScenarios, pipelineScenarios) {
		if what := s.wrong(); what != "" {
			t.Errorf("%s: %s", s.rule, what)
		}
	}
}

// writeDisks returns what the leader says when the disks have all.
func (o *hotShard) writeDisks() string {
	o.SetDiskOp(o.s.Applied())
	o.takeReady()
	return o.heard()
}

func (o *hotShard) ordinary(work ...txn.Work) *twopc.Prepare {
	m := o.prepareOf(root, work...)
	m.Provisional = true
	return m
}

func (o *hotShard) last(work ...txn.Work) *twopc.Prepare {
	m := o.ordinary(work...)
	m.Last = o.s.Clock()
	return m
}

// commitLast commits a transaction of which the disks know nothing yet.
func (o *hotShard) commitLast(work ...txn.Work) txn.ID {
	m := o.last(work...)
	o.expect("the last vote", o.as(root, wire.KindPrepare, m), committed)
	return m.ID
}

// answerTo makes a request, and decodes its only answer.
func (o *hotShard) answerTo(kind wire.Kind, request, answer any) {
	o.ask(root, kind, request)
	o.goOn()
	o.expect("answers", len(o.replies), 1)
	o.expect("its error", wire.DecodeValue(o.replies[0].Body, answer), nil)
	o.replies = nil
}

func (o *hotShard) savesValidation(key string) bool {
	var r txn.ReadReply
	o.answerTo(wire.KindRead, o.get(key), &r)
	return r.Applied != 0
}

func (o *hotShard) validates(work txn.Work) string {
	return o.as(root, wire.KindValidate, &txn.ValidateRequest{Nonce: o.next(), Work: work})
}

// hotKey is the key of all turns. The user billing may only read it.
const hotKey = "price/h"

// queue asks for a turn at hotKey, with the rank as its nonce. Reads make it pipelined.
func (o *hotShard) queue(user wire.CredentialID, rank uint64, reads ...string) {
	m, keys := o.get(reads...), turn.Spans{turn.Key([]byte(hotKey))}
	m.Nonce, m.Purpose, m.Turn, m.Stable, m.Written = rank, turn.ForAttempt, rank, keys, keys
	o.ask(user, wire.KindRead, m)
}

// line lets n pipelined turns come, of which each announces its rank.
func (o *hotShard) line(n uint64) {
	for rank := uint64(1); rank <= n; rank++ {
		o.queue(root, rank, hotKey)
		o.announce(root, rank, sets(hotKey, rank))
	}
	o.replies = nil
}

func sets(key string, value any) txn.Write {
	return txn.Write{Key: []byte(key), Value: fmt.Append(nil, value)}
}

func (o *hotShard) announce(user wire.CredentialID, rank uint64, all ...txn.Write) {
	o.ask(user, wire.KindRead, &txn.ReadRequest{Purpose: txn.PurposeAnnounce, Turn: rank, Announced: all})
}

// lastIn returns the command of a turn in the line.
func (o *hotShard) lastIn(rank uint64) *twopc.Prepare {
	w := sets(hotKey, rank)
	if rank > 1 {
		w.Op, w.Old = txn.OpIfEqual, fmt.Append(nil, rank-1)
	}
	m := o.last(txn.Work{Writes: []txn.Write{w}})
	m.Turn = rank
	return m
}

// values describes the answers to reads since the last call. An uncommitted value has a question
// mark.
func (o *hotShard) values() string {
	var all []string
	for _, reply := range o.replies {
		var r txn.ReadReply
		if reply.Kind != wire.KindReadReply || txn.ReadReplyBody.Decode(reply.Body, &r) != nil {
			continue
		}
		text := fmt.Sprint(r.Nonce, ":")
		for i, v := range r.Values {
			text += string(v.Value) + strings.Repeat("?", int(r.Uncommitted>>i&1))
		}
		all = append(all, text)
	}
	o.replies = nil
	return strings.Join(all, " ")
}

func (o *hotShard) statusOf(id txn.ID) txn.Status {
	r, _ := o.s.Find(id)
	return r.Status
}
