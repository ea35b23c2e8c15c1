package main_test

import (
	"encoding/hex"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/cmd/anode/internal/dump"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/txn/topology"
)

// A hash is renamed from shard 0 to shard 1. Then shard 0 is lost, and comes back as it was before.
// Its owner key names the old key, so a clean-up that trusted it would delete the fields.
func TestSlowRenamedCollectionSurvivesALoss(t *testing.T) {
	t.Parallel()
	for _, from := range []string{"a dump", "an old disk"} {
		t.Run(from, func(t *testing.T) {
			t.Parallel()
			p := startProcesses(t)
			at := func(g topology.ID, name string) string { return fmt.Sprintf(`"{%s}%s"`, keyOf(g), name) }
			old, renamed, file := at(0, "old"), at(1, "new"), filepath.Join(p.dir, "a.dump")

			_, do, stop := p.serveRedis()
			do("HSET "+old+" a 1 b 2", ":2")
			stop()
			p.must("dump", file)
			p.eventually("all have the hash", func(r *admin.ReplicaStatus) bool { return r.Shard != 0 || r.Store.Keys >= 4 })
			p.restartAfter("mkdir disk && cp -a 2/journal-0 2/promise-0 disk")
			_, do, stop = p.serveRedis()
			do("RENAME "+old+" "+renamed, "+OK")
			do("HLEN "+renamed, ":2") // waits until shard 1 knows the outcome
			stop()

			if from == "a dump" {
				p.restartAfter("rm -r ?/journal-0")
				p.acceptLossOfShard0()
				p.must("restore", "--shard", "0", file)
			} else {
				p.restartAfter("rm -r ?/journal-0 && cp -a disk/* 2")
				p.acceptLossOfShard0()
			}
			db, do, _ := p.serveRedis()
			do("DEL "+old, map[string]string{"a dump": ":0", "an old disk": ":1"}[from])
			for range 2 { // the second pass begins after the first one has ended
				do("SADD garbage x", ":1")
				do("DEL garbage", ":1")
				await(t, "the clean-up", func() bool {
					n, err := db.Count(within(t, patience), dump.Elements+"\x00\x07garbage")
					return err == nil && n == 0
				})
			}
			do("HINCRBY "+renamed+" a 0", ":1")
			do("HINCRBY "+renamed+" b 0", ":2")
		})
	}
}

func (p *processes) serveRedis() (db *client.Client, do func(command, reply string), stop func()) {
	key, _ := hex.DecodeString(clientHex)
	return serveRedis(p.t, client.Config{Servers: []string{p.host + ":7000", p.host + ":7100"}, Key: key})
}

// restartAfter stops all nodes, runs a shell command in their directory, and starts them.
func (p *processes) restartAfter(command string) {
	p.t.Helper()
	p.signal(syscall.SIGTERM)
	for _, n := range p.nodes {
		if n.Wait() != nil {
			p.t.Fatal(n.Log())
		}
	}
	sh := exec.Command("sh", "-c", command)
	sh.Dir, sh.Stderr = p.dir, os.Stderr
	if err := sh.Run(); err != nil {
		p.t.Fatal(err)
	}
	p.start()
}

func (p *processes) acceptLossOfShard0() {
	p.t.Helper()
	if _, errs, exit := p.runRecover("--accept-data-loss", "--shard", "0", "--admin", p.admin(2)); exit != 0 {
		p.t.Fatalf("exit code %d, %s", exit, errs)
	}
	p.eventually("the loss is accepted", func(r *admin.ReplicaStatus) bool {
		return r.Status == "normal" && (r.Generation > 0) == (r.Shard == 0)
	})
}
