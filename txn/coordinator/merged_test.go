package coordinator

import (
	"fmt"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

// merging returns a coordinator with sessions at two shards, and three keys of
// each shard. Its next transaction has the number 4.
func merging(t *testing.T) (c *Coordinator, keys [2][]string) {
	c, _ = early(t)
	c.cfg.LogOnly = func() bool { return true }
	for i := 0; len(keys[0]) < 3 || len(keys[1]) < 3; i++ {
		key := fmt.Sprint("k", i)
		keys[c.owner([]byte(key))] = append(keys[c.owner([]byte(key))], key)
	}
	return c, keys
}

// numbered describes what a request does, and the parts of its writes.
func numbered(o *Outgoing) string {
	var work txn.Work
	var parts txn.Parts
	if s := new(txn.Submit); o.Kind == wire.KindSubmit && txn.SubmitBody.Decode(o.Body, s) == nil {
		work, parts = s.Work, s.Parts
	} else if p := new(twopc.Prepare); twopc.PrepareBody.Decode(o.Body, p) == nil {
		work, parts = p.Work, p.Parts
	}
	var text []string
	for _, r := range work.Reads {
		text = append(text, "read "+string(r.Key))
	}
	for _, w := range work.Writes {
		text = append(text, string(w.Key))
	}
	return fmt.Sprintf("%s %d", strings.Join(text, " "), parts)
}

func numbersWrongly(t *testing.T) string {
	c, k := merging(t)
	reader := putWork(k[1][1])
	reader.Reads = []txn.Read{{Key: []byte(k[0][1])}}
	c.CommitMerged(0, 1, []txn.Work{putWork(k[1][0], k[0][0]), reader, putWork(k[0][2], k[1][2])}, 0)
	c.CommitMerged(0, 2, []txn.Work{putWork(k[0][0], k[0][1]), putWork(k[0][2])}, 0)
	c.Commit(0, 3, Commit{Work: putWork(k[0][0])})
	want := []string{
		fmt.Sprintf("read %s %s %s [0 2]", k[0][1], k[0][0], k[0][2]),
		fmt.Sprintf("%s %s %s [0 1 2]", k[1][0], k[1][1], k[1][2]),
		fmt.Sprintf("%s %s %s [0 0 1]", k[0][0], k[0][1], k[0][2]),
		k[0][0] + " []",
	}
	var got []string
	for _, o := range c.Ready().Send {
		got = append(got, numbered(&o))
	}
	if fmt.Sprintf("%q", got) != fmt.Sprintf("%q", want) {
		return fmt.Sprintf("sent %q, want %q", got, want)
	}
	return ""
}

// outcomeOf returns what the coordinator says at once about one of its transactions.
func outcomeOf(c *Coordinator, id txn.ID) Result {
	c.Ready()
	c.Outcome(0, 99, id)
	if done := c.Ready().Done; len(done) == 1 {
		return done[0].Result
	}
	return 0
}

// The others get the outcome, from yes-votes or from a final no, and the shards forget it.
func forgetsWhoLeft(t *testing.T) string {
	for _, vote := range []txn.TxnReply{
		{Status: txn.StatusYes}, {Status: txn.StatusYes, Provisional: true}, {Status: txn.StatusNo}, {Status: txn.StatusNo, Provisional: true},
	} {
		c, k := merging(t)
		c.CommitMerged(0, 1, []txn.Work{putWork(k[0][0], k[1][0]), putWork(k[0][1], k[1][1])}, 0)
		c.Ready()
		left, sent := c.Leave(1)
		if r := c.Ready(); !sent || left.Result != ResultUnknown || left.ID.Seq != 4 || len(r.Send)+len(r.Done) > 0 {
			return fmt.Sprintf("the caller gets %+v, and the others %+v", left, r)
		}
		want, last := ResultCommitted, txn.StatusCommitted
		if vote.Status == txn.StatusNo {
			want, last = ResultConflict, txn.StatusAborted
		}
		_, first := hears(c, 0, vote)
		if vote.Status == txn.StatusNo && len(first) == 0 { // they wait for the final one
			vote.Provisional = false
		}
		_, second := hears(c, 1, vote)
		if done := append(first, second...); len(done) != 1 || done[0].Result != want {
			return fmt.Sprintf("after %+v the others get %+v", vote, done)
		}
		answerAll(c, 4, vote.Status)
		answerAll(c, 4, last)
		if got := outcomeOf(c, left.ID); got != want || c.Unfinished() > 0 {
			return fmt.Sprintf("after %+v the outcome is %v, with %d unfinished", vote, got, c.Unfinished())
		}
	}
	return ""
}

// A Submit that meets an expired session is usually retried with a new ID. But the caller that has
// left would ask for the old one.
func runsAgainWithWhoLeft(t *testing.T) string {
	c, k := merging(t)
	c.CommitMerged(0, 1, []txn.Work{putWork(k[0][0]), putWork(k[0][1])}, 0)
	c.Ready()
	left, _ := c.Leave(1)
	sent, done := hears(c, 0, txn.TxnReply{Status: txn.StatusExpired})
	if len(sent) > 0 || len(done) != 1 || done[0].Result != ResultConflict || done[0].Key != nil {
		return fmt.Sprintf("%v are sent, and the others get %+v", sent, done)
	}
	if got := outcomeOf(c, left.ID); got != ResultConflict {
		return fmt.Sprintf("the outcome is %v", got)
	}
	return ""
}

// mergedScenarios are named after their mutants.
var mergedScenarios = map[string]func(*testing.T) string{
	"parts-numbered-by-shard": numbersWrongly,
	"left-caller-forgotten":   forgetsWhoLeft,
	"merged-runs-again":       runsAgainWithWhoLeft,
}

func TestMergedTransactions(t *testing.T) {
	for name, play := range mergedScenarios {
		if why := play(t); why != "" {
			t.Errorf("%s: %s", name, why)
		}
	}
}

func TestLeavingBeforeAnythingIsSent(t *testing.T) {
	c, k := merging(t)
	c.shard(0).session = 0
	c.CommitMerged(0, 1, []txn.Work{putWork(k[0][0]), putWork(k[0][1])}, 0)
	for _, token := range []uint64{1, 2} { // 2 is no operation
		if done, sent := c.Leave(token); sent || done.Result != ResultCancelled || done.ID != (txn.ID{}) {
			t.Errorf("token %d: %+v, sent: %v", token, done, sent)
		}
	}
}
