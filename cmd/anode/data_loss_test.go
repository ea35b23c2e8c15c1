package main_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/txn/topology"
)

// cutPower kills all nodes and removes their rings. It returns their logs.
func (p *processes) cutPower() [3]string {
	p.t.Helper()
	said := p.kill()
	links, _ := filepath.Glob(filepath.Join(p.dir, "*", "journal-*", "ring"))
	for _, link := range links {
		ring, err := os.Readlink(link)
		if err == nil {
			err = os.Remove(ring)
		}
		if err != nil {
			p.t.Fatal(err)
		}
	}
	return said
}

// A cold start needs no operator, and still shows in the log and in the status. An accepted loss
// comes with a warning about transactions.
func TestSlowLossesAreReported(t *testing.T) {
	t.Parallel()
	p := newProcesses(t)
	p.configure("durability: async")
	p.start()
	db := p.open()
	for g := range topology.ID(2) {
		if err := db.Put(within(t, patience), keyOf(g), nil); err != nil {
			t.Fatal(err)
		}
	}
	p.eventually("all is on disk", func(r *admin.ReplicaStatus) bool {
		return r.Store.Keys == 1 && r.Journal.Unsynced == 0 && r.Losses == admin.LossTimes{}
	})
	p.cutPower()
	p.start()
	p.eventually("all have seen the loss", func(r *admin.ReplicaStatus) bool {
		return !r.Losses.Last.IsZero() && r.Losses.MaySplit.IsZero() && r.Journal.Complete
	})
	for i, said := range p.cutPower() {
		if n := strings.Count(said, "data loss: the shard goes on in a new generation"); n != 2 {
			t.Errorf("node %d logs %d losses for two shards:\n%s", i, n, said)
		}
	}

	for _, node := range []string{"0", "1"} {
		if err := os.RemoveAll(filepath.Join(p.dir, node)); err != nil {
			t.Fatal(err)
		}
	}
	p.start()
	p.eventually("all are lost", func(r *admin.ReplicaStatus) bool { return r.Lost })
	const warning = "accepting a loss can split transactions"
	if _, errs, exit := p.runRecover("--admin", p.admin(2)); exit != 2 || !strings.Contains(errs, warning) {
		t.Errorf("without a decision: exit code %d, %s", exit, errs)
	}
	if _, errs, exit := p.runRecover("--accept-data-loss", "--admin", p.admin(2)); exit != 0 {
		t.Fatalf("exit code %d, %s", exit, errs)
	}
	p.eventually("the losses are accepted", func(r *admin.ReplicaStatus) bool { return !r.Losses.Last.IsZero() })
	for _, r := range p.status()[2].Replicas {
		if r.Losses.MaySplit.IsZero() {
			t.Errorf("shard %d does not say that transactions may be split", r.Shard)
		}
	}
}
