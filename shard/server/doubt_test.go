package server_test

import (
	"slices"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/topology"
	"github.com/anodekv/anode/txn/twopc"
)

// dying is a client that stops in the middle of a commit over shards 0 and 1.
type dying struct {
	*socket
	c       *cluster
	id      txn.ID
	members []twopc.Member
	began   time.Time // its first prepare
}

// doubtBound is how long transaction recovery waits by default.
const doubtBound = 250 * wire.Millisecond

// ask sends a request to a shard's leader until an answer of that kind comes.
func (d *dying) ask(g wire.ShardID, kind, want wire.Kind, body []byte, or ...wire.Kind) (answer []byte) {
	d.tb.Helper()
	top := &d.c.topology
	leader := slices.Index(top.Groups[g].Members, d.c.leader(topology.ID(g)))
	to := endpoint(d.tb, *top, topology.ReplicaRef{Group: topology.ID(g), Replica: uint16(leader)})
	in := make([]transport.Datagram, 1)
	for deadline := time.Now().Add(patience); answer == nil; {
		if time.Now().After(deadline) {
			d.tb.Fatalf("shard %d does not answer a %v", g, kind)
		}
		d.send(to, wire.Frame{Header: wire.Header{Kind: kind, Cluster: wire.ClusterID(top.Cluster), Shard: g, Sender: wire.ClientSender}, Body: body}, d.keys.Client)
		n, err := d.conn.Recv(in, 200*time.Millisecond)
		if err != nil {
			d.tb.Fatal(err)
		}
		for _, got := range in[:n] {
			transport.Each(got.Data, d.keys, func(f wire.Frame) {
				if (f.Kind == want || slices.Contains(or, f.Kind)) && f.Shard == g {
					answer = slices.Clone(f.Body)
				}
			})
		}
	}
	return answer
}

func (d *dying) openSessions() {
	for g := range wire.ShardID(2) {
		var r txn.SessionReply
		open := txn.OpenSession{Client: d.id.Client, First: 1}
		if err := txn.SessionReplyBody.Decode(d.ask(g, wire.KindOpenSession, wire.KindSessionReply, txn.OpenSessionBody.Append(nil, &open)), &r); err != nil {
			d.tb.Fatal(err)
		}
		d.members = append(d.members, twopc.Member{Shard: g, Generation: r.Generation, Session: r.Session})
	}
}

// prepare reports whether the vote is a yes. A busy machine can delay a second prepare until
// transaction recovery has aborted the transaction. Any other no fails the test.
func (d *dying) prepare(g wire.ShardID, key string) bool {
	d.tb.Helper()
	if d.began.IsZero() {
		d.began = time.Now()
	}
	p := twopc.Prepare{ID: d.id, LowWater: 1, Members: d.members, Work: txn.Work{Writes: []txn.Write{{Key: []byte(key), Value: []byte("left")}}}}
	var r txn.TxnReply
	body := d.ask(g, wire.KindPrepare, wire.KindTxnReply, twopc.PrepareBody.Append(nil, &p))
	late := g > 0 && time.Since(d.began) >= time.Duration(doubtBound)
	if err := txn.TxnReplyBody.Decode(body, &r); err != nil || r.Status != txn.StatusYes && !late {
		d.tb.Fatalf("%v, %v, want a yes", r.Status, err)
	}
	return r.Status == txn.StatusYes
}

// forge sends shard 0 a commit that would make half of a transaction. It is refused, or comes when
// the transaction is settled.
func (d *dying) forge(id txn.ID) {
	d.tb.Helper()
	body := twopc.CommitBody.Append(nil, &twopc.Commit{ID: id, Secret: twopc.Secret{1}})
	d.ask(0, wire.KindCommit, wire.KindRefusal, body, wire.KindTxnReply)
}

// doubtsHadTime checks that transaction recovery did not start before the default timeout.
func (c *cluster) doubtsHadTime() {
	var longest wire.Duration
	for g := range c.topology.Groups {
		for name := range c.nodes {
			longest = max(longest, c.status(name, topology.ID(g)).Transactions.LongestPrepared)
		}
	}
	if longest < doubtBound {
		c.tb.Errorf("the longest doubt lasted %d ms, with a bound of %d ms", longest/wire.Millisecond, doubtBound/wire.Millisecond)
	}
}

// A client dies and leaves a prepared transaction. The shards settle it by transaction recovery,
// and another client can read its outcome.
func TestTheDeadLeaveNobodyInDoubt(t *testing.T) {
	c := startCluster(t, layOut(3, 2, 3), bothKeys)
	db := c.open()
	defer c.doubtsHadTime()
	thief := &dying{socket: newSocket(t, c.frameKeys()), c: c}
	thief.prove(c.topology)
	for name, everywhere := range map[string]bool{"prepared everywhere": true, "prepared at one shard": false} {
		t.Run(name, func(t *testing.T) {
			d := &dying{socket: newSocket(t, c.frameKeys()), c: c, id: txn.ID{Client: txn.ClientID(time.Now().UnixNano()), Seq: 2}}
			d.prove(c.topology)
			d.openSessions()
			keys := []string{keyIn(c.topology, 0, "left"), keyIn(c.topology, 1, "left")}
			if !everywhere {
				keys = []string{keyIn(c.topology, 0, "lost"), keyIn(c.topology, 1, "lost")}
			}
			d.prepare(0, keys[0])
			committed := everywhere && d.prepare(1, keys[1])
			if !everywhere {
				thief.forge(d.id)
			}
			// Asking for the outcome first would settle the transaction.
			c.eventually("its participants have settled it by themselves", func() bool {
				return c.status(c.leader(0), 0).Transactions.Prepared+c.status(c.leader(1), 1).Transactions.Prepared == 0
			})
			want := client.Aborted
			if committed {
				want = client.Committed
			}
			if got, err := db.Outcome(within(t, patience), d.id); err != nil || got != want {
				t.Errorf("the outcome is %v, %v; want %v", got, err, want)
			}
			for _, key := range keys {
				v, err := db.Get(within(t, patience), key)
				if committed != (err == nil && string(v) == "left") {
					t.Errorf("%s is %q, %v", key, v, err)
				}
				if err := db.Put(within(t, patience), key, []byte("next")); err != nil {
					t.Errorf("%s is still locked: %v", key, err)
				}
			}
		})
	}
}
