//go:build linux

package main_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// A backup and a dump bring the users of their time into a new cluster.
func TestSlowUsersAreRestored(t *testing.T) {
	t.Parallel()
	in := t.TempDir() + "/"
	var f *fleet
	start := func() {
		if f != nil {
			succeeds(t, f.end("a", syscall.SIGTERM))
		}
		f = newFleet(t)
		f.server = f.address(0)
		f.write("a.yaml", fmt.Sprintf("{node: a, admin: 'off', data-dir: %s/a, key-file: %[1]s/keys, offload: 'off', encryption: required, "+
			"cluster: 1, shards: 2, replicas: 1, nodes: [{name: a, host: %s, port: 7000}]}", f.dir, f.host))
		f.running["a"] = serve(t, filepath.Join(f.dir, "a.yaml"))
		f.healthy(1, 1)
	}
	start()
	defer func() { _ = f.end("a", syscall.SIGTERM) }()
	f.want(0, "", "put k v")
	f.want(0, "", "dump --users "+in+"nobody")
	f.want(0, "", "restore --check --users "+in+"nobody")
	f.want(0, "", "user add shop --read k --out "+in+"shop.key")
	f.want(0, "", "dump "+in+"plain")
	var dumped struct{ Time string }
	succeeds(t, json.Unmarshal([]byte(f.want(0, "", "dump -o json --users "+in+"dump")), &dumped))
	f.want(0, "", "user revoke shop")
	if _, errs, exit := run(t, "backup", "--config", filepath.Join(f.dir, "a.yaml"), in+"backup"); exit != 0 {
		t.Fatal(errs)
	}
	shop := func(says string, args ...string) {
		t.Helper()
		if out, errs, _ := run(t, append(args, "--servers", f.server, "--key-file", in+"shop.key")...); !strings.Contains(out+errs, says) {
			t.Fatalf("%v: %s%s, want %q", args, out, errs, says)
		}
	}
	start()
	f.want(0, "", "restore --users "+in+"backup --at "+dumped.Time) // the revocation is later
	shop("revoked", "get", "k")
	start()
	f.want(1, "was taken without --users", "restore --users "+in+"plain")
	f.want(0, "the users are left out", "restore "+in+"dump")
	f.want(0, "repeat all later revocations", "restore --resume --users "+in+"dump")
	shop("v\n", "get", "k")
	shop("may not write", "put", "k", "w")
	f.want(0, "", "restore --resume --users "+in+"backup")
	f.want(0, "", "restore --resume --users "+in+"dump") // it undoes no revocation that the cluster knows
	shop("revoked", "get", "k")
}

// A backup needs no file of its node. It follows new keys and addresses, and ends with the node.
func TestSlowTheLifeOfABackupService(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	defer f.endAll()
	f.start("n1", "a", 1)
	f.healthy(1, 1)
	into := filepath.Join(f.dir, "backup")
	out, err := os.Create(into + ".log")
	succeeds(t, err)
	defer out.Close()
	follower := daemon(t, out, "backup", "--data-dir", f.dir+"/data1", "--key-file", f.dir+"/keys", "--timeout", "2s", "--follow", into)
	says := func(text string) {
		await(t, "the backup says "+text, func() bool {
			said, _ := os.ReadFile(out.Name())
			return bytes.Contains(said, []byte(text))
		})
	}
	says("backed up: 4 of 4 shards")

	journals, err := filepath.Glob(filepath.Join(into, "n1", "shard-0", "journal-*"))
	succeeds(t, err)
	empty := filepath.Join(journals[0], "checkpoint-00000000ffffffff")
	succeeds(t, os.WriteFile(empty, nil, 0o600))
	says("a checkpoint in the backup is damaged\n" + empty)
	succeeds(t, os.Remove(empty))

	succeeds(t, f.end("n1", syscall.SIGTERM))
	f.write("keys", strings.ReplaceAll(keyFile, clientHex, clientHex[2:]+"5a"))
	restartBackedUp(t, f)
	succeeds(t, f.end("n1", syscall.SIGTERM))
	f.server = f.address(5)
	restartBackedUp(t, f)

	for i := 2; i <= 4; i++ {
		f.start(fmt.Sprint("n", i), "a", i)
	}
	f.healthy(4, 1)
	f.want(0, "", "rebalance --replicas 3 --yes")
	f.want(0, "removed", "node remove n1 --yes")
	says("node n1 has left the cluster")
	succeeds(t, follower.Wait())
}

// restartBackedUp starts n1 again, and waits until its backup goes on.
func restartBackedUp(t *testing.T, f *fleet) {
	f.running["n1"] = serve(t, filepath.Join(f.dir, "n1.yaml"), "--address", f.server)
	f.healthy(1, 1)
	changed := time.Now()
	f.want(0, "", "put restarted yes") // the backup of an idle cluster advances rarely
	await(t, "the metric shows a time after the restart", func() bool {
		since := time.Since(changed)
		answer, err := http.Get("http://" + f.admin(11) + "/metrics")
		succeeds(t, err)
		defer answer.Body.Close()
		text, _ := io.ReadAll(answer.Body)
		_, rest, _ := strings.Cut(string(text), `",mode="follow"}`) // of anode_backup_age_seconds
		var age float64
		_, err = fmt.Sscan(rest, &age)
		return err == nil && age < since.Seconds()
	})
}
