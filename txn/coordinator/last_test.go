package coordinator

import (
	"fmt"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator/times"
	"github.com/anodekv/anode/txn/twopc"
)

// hotClient has sessions at three shards whose leaders reply early. Its key at shard 2 is hot.
type hotClient struct {
	*Coordinator
	keys  []string
	wrong string
}

func newHotClient() *hotClient {
	c := &hotClient{Coordinator: New(testConfig(1))}
	for i := 0; len(c.keys) < 3; i++ {
		if key := fmt.Sprint("k", i); int(c.owner([]byte(key))) == len(c.keys) {
			c.keys = append(c.keys, key)
		}
	}
	c.Commit(0, 1, Commit{Work: putWork(c.keys...)})
	for g := range wire.ShardID(3) {
		c.Step(0, Target{Shard: g}, wire.KindSessionReply, enc(&txn.SessionReply{Level: feature.Newest, Client: 0xc, First: 1 + uint64(g), Session: 1}))
	}
	c.hear(txn.TxnReply{Status: txn.StatusYes}, 0, 1)
	c.hear(txn.TxnReply{Status: txn.StatusYes, Hot: []byte(c.keys[2])}, 2)
	c.hear(txn.TxnReply{Status: txn.StatusCommitted}, 0, 1, 2)
	c.Ready()
	return c
}

// hear takes answers about the latest transaction.
func (c *hotClient) hear(r txn.TxnReply, from ...wire.ShardID) {
	r.ID, r.Level, r.Early = txn.ID{Client: 0xc, Seq: c.nextSeq - 1}, feature.Newest, true
	for _, g := range from {
		c.Step(0, Target{Shard: g}, wire.KindTxnReply, enc(&r))
	}
}

// does compares what the coordinator has done since the last call, apart from its reports of waits.
func (c *hotClient) does(want string) {
	var all []string
	r := c.Ready()
	for _, done := range r.Done {
		all = append(all, done.Result.String())
	}
	for _, m := range r.Send {
		var p twopc.Prepare
		switch {
		case m.Kind == wire.KindPrepare && twopc.PrepareBody.Decode(m.Body, &p) == nil && p.Last != 0:
			all = append(all, fmt.Sprintf("Last(%d %v) %d", p.Last, p.Awaited, m.To.Shard))
		case m.Kind != wire.KindRead && m.To.Replica == 0:
			all = append(all, fmt.Sprintf("%v %d", m.Kind, m.To.Shard))
		}
	}
	if got := strings.Join(all, ", "); got != want && c.wrong == "" {
		c.wrong = fmt.Sprintf("%q, want %q", got, want)
	}
}

func (c *hotClient) begins() {
	c.Commit(0, 2, Commit{Work: putWork(c.keys...)})
	c.does("Prepare 0, Prepare 1")
}

const proposedToAll = "Propose 0, Propose 1, Propose 2"

type lastScenario struct {
	rule, mutants string
	play          func(*hotClient)
}

var lastScenarios = []lastScenario{
	{"the last Prepare follows all final votes, and the Commits follow its disks",
		"last-is-proposed last-after-one-vote last-after-provisional-votes commit-before-last-on-disk last-hides-waiters hot-for-ever",
		func(c *hotClient) {
			c.begins()
			c.hear(txn.TxnReply{Status: txn.StatusYes, Time: 7, Provisional: true, Awaited: true}, 1)
			c.hear(txn.TxnReply{Status: txn.StatusYes, Time: 9}, 0)
			c.does("")
			c.hear(txn.TxnReply{Status: txn.StatusYes, Time: 7}, 1)
			c.does("Last(9 true) 2")
			c.hear(txn.TxnReply{Status: txn.StatusCommitted, Time: 10, Provisional: true}, 2)
			c.does("committed")
			c.hear(txn.TxnReply{Status: txn.StatusCommitted, Time: 10}, 2)
			c.does("Commit 0, Commit 1")
			c.Commit(0, 3, Commit{Work: putWork(c.keys...)}) // the votes have not called the key hot
			c.does(proposedToAll)
		}},
	{"after a no it never leaves", "", func(c *hotClient) {
		c.begins()
		c.hear(txn.TxnReply{Status: txn.StatusNo}, 1)
		c.hear(txn.TxnReply{Status: txn.StatusYes, Time: 9}, 0)
		c.does("conflict, Abort 0, Abort 2")
	}},
	{"a hot key that was read is locked", "read-key-goes-last", func(c *hotClient) {
		work := putWork(c.keys...)
		work.Reads = []txn.Read{{Key: []byte(c.keys[2])}}
		c.Commit(0, 2, Commit{Work: work})
		c.does(proposedToAll)
	}},
	{"so are hot keys in two shards", "two-hot-shards-go-last", func(c *hotClient) {
		c.begins()
		c.hear(txn.TxnReply{Status: txn.StatusYes, Hot: []byte(c.keys[0])}, 0)
		c.Commit(0, 3, Commit{Work: putWork(c.keys...)})
		c.does(proposedToAll)
	}},
	{"and one in a large part, which goes first", "large-part-goes-last", func(c *hotClient) {
		c.cfg.MaxBody = txn.MaxCommandBytes
		work := putWork(c.keys...)
		work.Writes[2].Value = make([]byte, largeBody)
		c.Commit(0, 2, Commit{Work: work})
		c.does("Prepare 2")
	}},
	{"after the last Prepare, a cancelled transaction asks only that shard to refuse it", "", func(c *hotClient) {
		c.begins()
		c.hear(txn.TxnReply{Status: txn.StatusYes, Time: 9}, 0, 1)
		c.Ready()
		c.Cancel(0, 2)
		c.does("unknown, Resolve 2")
	}},
	{"so does a stuck one before it, and the mark then passes it", "stuck-last-blocks-mark returned-shard-unasked", func(c *hotClient) {
		c.cfg.MaxRecords = 1
		c.begins()
		c.MakeRoom(wire.Time(times.LateAfter), ClassWrite, []wire.ShardID{2})
		c.does("Resolve 2")
		c.hear(txn.TxnReply{Status: txn.StatusRefused}, 2)
		c.MakeRoom(wire.Time(times.LateAfter), ClassWrite, []wire.ShardID{2})
		c.Commit(wire.Time(times.LateAfter), 3, Commit{Work: putWork(c.keys[2])})
		c.does("conflict, Abort 0, Abort 1, Propose 2")
	}},
}

func (s lastScenario) wrong() string {
	c := newHotClient()
	s.play(c)
	return c.wrong
}

func TestTheShardOfAHotKeyVotesLast(t *testing.T) {
	for _, s := range lastScenarios {
		if wrong := s.wrong(); wrong != "" {
			t.Errorf("%s: %s", s.rule, wrong)
		}
	}
}
