package sim

import (
	"fmt"
	"slices"
	"testing"

	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator"
)

// runRevival lets a proposal fail because of a write just before it. Then all hosts lose power, and
// their disks have the proposal but not the write. With an even seed, it has several shards.
func runRevival(seed int64) error {
	_, err := runPowerLoss(seed, func(p *Plan) {
		p.Hosts, p.Shards, p.Replicas, p.Crowd = 3, 2, 3, 0
		p.Early, p.AwaitSync, p.Large, p.Kernel = true, false, false, KernelPlan{}
	}, func(p *powerLoss) {
		p.work(busyFor)
		p.await(healing, p.ledger.hasCommit)
		p.stopping, p.mortality = true, 0
		p.await(healing, p.quiet)
		winner, loser := p.newDriver(adminHost, false), p.newDriver(oldClientHost, false) // a new client begins with proposals
		p.old = &oldClient{driver: loser}
		insert := func(name string) {
			writes := []txn.Write{{Key: []byte(name), Op: txn.OpIfAbsent, Value: []byte("loser")}}
			for i := 0; seed%2 == 0 && len(writes) == 1; i++ {
				if other := fmt.Append(nil, "o", i); p.c.shardOf(other) != p.c.shardOf(writes[0].Key) {
					writes = append(writes, txn.Write{Key: other})
				}
			}
			loser.record = p.newRecord(loser.id, loser.coord.Layout())
			for _, w := range writes {
				loser.record.write(string(w.Key))
			}
			loser.commit(txn.Work{Writes: writes}, func() {})
		}
		put := func(key string) {
			work := txn.Work{Writes: []txn.Write{{Key: []byte(key)}}}
			winner.coord.Commit(winner.now(), winner.await(func(coordinator.Completion) {}), coordinator.Commit{Work: work, Stamped: true})
		}
		put("{j}session")
		insert("{j}first")
		p.wait(2 * lossWindow)
		shard := p.c.shards[p.c.shardOf([]byte("j"))]
		for _, s := range shard {
			s.journal.hangs = true
		}
		put("j")
		insert("j")
		p.wait(lossWindow / 2)
		for _, s := range shard {
			s.journal.write(1 + slices.IndexFunc(s.journal.waiting, func(w written) bool { return len(w.Proposals) > 0 }))
			p.cutPower(s.host)
			s.journal.hangs = false
		}
	})
	return err
}

func TestAColdStartRevivesNoFailure(t *testing.T) {
	for seed := range int64(4) {
		if err := runRevival(seed); err != nil {
			t.Error(err)
		}
	}
}
