//go:build linux

package main_test

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
)

// The only node that anybody was told of retires. Idle clients, a watch and the backups go on.
func TestSlowClientsAndBackupsOutliveTheirNode(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	defer f.endAll()
	must := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	ctx, into := within(t, 3*patience), t.TempDir()
	backUp := func(name string) {
		cmd := exec.Command(binary, "backup", "--config", filepath.Join(f.dir, name+".yaml"), "--follow", into)
		must(cmd.Start())
		t.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
		await(t, "the backup of "+name+" begins", func() bool {
			_, err := os.Stat(filepath.Join(into, name, "backup.json"))
			return err == nil
		})
	}
	open := func(transport client.Transport) *client.Client {
		key, _ := hex.DecodeString(clientHex)
		db, err := client.Open(ctx, client.Config{Servers: []string{f.server}, Key: key, Transport: transport, CloseWait: time.Millisecond})
		must(err)
		t.Cleanup(func() { db.Close() })
		return db
	}
	f.start("n1", "a", 1)
	writer, idle := open(client.TransportAuto), []*client.Client{open(client.TransportUDP), open(client.TransportTCP)}
	stamp, err := writer.Stamp(ctx)
	must(err)
	watched, watcher := make(chan string, 8), open(client.TransportAuto)
	go func() {
		for commit, err := range watcher.Watch(ctx, client.WatchOptions{After: stamp}) {
			if err != nil {
				watched <- err.Error()
			} else if len(commit.Changes) > 0 {
				watched <- commit.Changes[0].Key
			}
		}
	}()
	var times []time.Time
	write := func() {
		key := fmt.Sprint("key", len(times))
		must(writer.Put(ctx, key, nil))
		if got := <-watched; got != key {
			t.Fatalf("the watch shows %q, want %s", got, key)
		}
		now, err := writer.Snapshot(ctx)
		must(err)
		times = append(times, now.Time())
	}
	write()
	backUp("n1")
	for i := 2; i <= 4; i++ {
		f.start(fmt.Sprint("n", i), "a", i)
	}
	f.healthy(4, 1)
	backUp("n4")
	f.want(0, "", "rebalance --replicas 3 --yes")
	write()
	f.want(0, "removed", "node remove n1 --yes")
	must(f.end("n1", 0))
	write()
	for _, db := range idle {
		if n, err := db.Count(ctx, ""); err != nil || int(n) != len(times) || db.Replicas() != 3 {
			t.Errorf("by %s: %d keys, %d replicas: %v", db.Transport(), n, db.Replicas(), err)
		}
	}
	for i, at := range times {
		await(t, fmt.Sprint("the backup has time ", i), func() bool {
			var found struct{ Keys int }
			out, _, exit := run(t, "restore", "--check", "--at", at.Format(time.RFC3339Nano), into, "-o", "json")
			if exit == 0 && (json.Unmarshal([]byte(out), &found) != nil || found.Keys != i+1) {
				t.Fatalf("time %d: %s", i, out)
			}
			return exit == 0
		})
	}
}
