//go:build linux

package main_test

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/anodekv/anode/bench/launch"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/cmd/anode/internal/backup"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/shard/server"
)

var (
	operatorSeed   = flag.Uint64("operator.seed", 1, "seed of the operator of backups")
	operatorRounds = flag.Int("operator.rounds", 1, "how often that operator takes each step")
)

// operator backs up a cluster that changes, while a client writes.
type operator struct {
	*fleet
	random *rand.Rand
	// shelves has a directory on the file system of the nodes, and one on a small disk.
	shelves [2]*shelf
	// target is the cluster that is restored into.
	target         *session
	joined, shards int

	mu      sync.Mutex
	commits []time.Time // number i has written i to the keys keysOfCommit(i)
}

// shelf is a directory of backups.
type shelf struct {
	dir string
	// promised are the times that commands have reported, and that no --keep has given up.
	promised  []backup.Period
	followers map[string]*exec.Cmd
	// unfinished: a command may have saved more than any has reported.
	unfinished bool
}

// ballast begins the keys that are not in the history.
const ballast = "k-ballast"

func keysOfCommit(i int) []string { return []string{fmt.Sprint("k", i%17), fmt.Sprint("kk", i%101)} }

// write commits until the context ends. It holds mu, so no commit is missing in the history.
func (o *operator) write(ctx context.Context, db *client.Client) (err error) {
	for i := 0; err == nil && wait.Sleep(ctx, 20*time.Millisecond); i++ {
		var stamp client.Stamp
		o.mu.Lock()
		err = db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
			keys, value := keysOfCommit(i), fmt.Append(nil, i)
			return errors.Join(tx.Put(ctx, keys[0], value), tx.Put(ctx, keys[1], value))
		}, client.StampTo(&stamp))
		o.commits = append(o.commits, stamp.Time())
		o.mu.Unlock()
	}
	return err
}

// restores compares a restore with the history up to a time.
func (o *operator) restores(at time.Time, args ...string) {
	o.t.Helper()
	if got := o.target.do("", append([]string{"restore"}, args...)...); got.exit != 0 {
		o.t.Fatalf("restore %v: %+v", args, got)
	}
	got, want := map[string]string{}, map[string]string{}
	for line := range strings.Lines(o.target.do("", "scan", "-o", "json").out) {
		var pair struct{ Key, Value string }
		succeeds(o.t, json.Unmarshal([]byte(line), &pair))
		if !strings.HasPrefix(pair.Key, ballast) {
			got[pair.Key] = pair.Value
		}
	}
	o.target.do("", "delete", "--prefix", "k")
	o.mu.Lock()
	defer o.mu.Unlock()
	for i := 0; i < len(o.commits) && !o.commits[i].After(at); i++ {
		for _, key := range keysOfCommit(i) {
			want[key] = strconv.Itoa(i)
		}
	}
	if !maps.Equal(got, want) {
		o.t.Fatalf("restore %v is not the state of %v:\n%v, want\n%v", args, at, got, want)
	}
}

// verify restores the end of a reported period, or its beginning, and a time within.
func (o *operator) verify(s *shelf) {
	o.t.Helper()
	if len(s.promised) == 0 {
		return
	}
	p := s.promised[o.random.IntN(len(s.promised))]
	border, between := []time.Time{p.From, p.To}[o.random.IntN(2)], p.From.Add(time.Duration(o.random.Float64()*float64(p.To.Sub(p.From))))
	for _, at := range []time.Time{border, between} {
		o.restores(at, "--at", at.Format(time.RFC3339Nano), s.dir)
	}
}

// note notes what a command has reported. It returns the end, unless the command says that other
// backups are missing.
func (o *operator) note(s *shelf, out string) (end time.Time) {
	var result struct {
		backup.Period
		Times               []backup.Period
		Elsewhere, Stranded []int
	}
	succeeds(o.t, json.Unmarshal([]byte(out), &result))
	o.t.Log(strings.TrimSpace(out))
	if len(result.Elsewhere) > 0 {
		return end
	}
	if len(result.Times) == 0 && !result.To.IsZero() { // of earlier releases
		result.Times = []backup.Period{result.Period}
	}
	if len(result.Times) == 0 {
		o.t.Fatalf("%s has no time that can be restored", s.dir)
	}
	if s.promised = append(s.promised, result.Times...); len(result.Stranded) > 0 {
		return end
	}
	return result.To
}

func (o *operator) anyNode() string {
	names := slices.Sorted(maps.Keys(o.running))
	return names[o.random.IntN(len(names))]
}

func (o *operator) arguments(s *shelf, node string, flags ...string) []string {
	s.kill(node)
	return append([]string{"backup", "-o", "json", "--config", filepath.Join(o.dir, node+".yaml"), s.dir}, flags...)
}

func (s *shelf) kill(node string) {
	if cmd := s.followers[node]; cmd != nil {
		_, _ = cmd.Process.Kill(), cmd.Wait() // it may have ended with its node
		delete(s.followers, node)
		s.unfinished = true
	}
}

// backUp makes one backup. Unless the disk is full, it must succeed.
func (o *operator) backUp(s *shelf, node string, flags ...string) (end time.Time) {
	out, errs, exit := run(o.t, o.arguments(s, node, flags...)...)
	if len(flags) > 0 {
		s.promised = nil // --keep has given them up
	}
	if exit == 0 {
		return o.note(s, out)
	}
	if _, err := os.Stat(filepath.Join(s.dir, "filler")); err != nil || !strings.Contains(errs, "no space left") {
		o.t.Fatalf("the backup of %s: exit code %d, %s", node, exit, errs)
	}
	s.unfinished = true
	return end
}

func (o *operator) cron(s *shelf) {
	if end := o.backUp(s, o.anyNode()); !end.IsZero() && len(s.followers) == 0 && !s.unfinished {
		time.Sleep(200 * time.Millisecond) // for later writes
		o.restores(end, s.dir)
	}
}

func (o *operator) keep(s *shelf) { o.backUp(s, o.anyNode(), "--keep", "1ms") }

func (o *operator) follow(s *shelf) {
	node := o.anyNode()
	cmd := exec.CommandContext(o.t.Context(), binary, o.arguments(s, node, "--follow")...)
	out, err := cmd.StdoutPipe()
	succeeds(o.t, err, cmd.Start())
	s.followers[node] = cmd
	defer time.AfterFunc(2*patience, func() { _ = cmd.Process.Kill() }).Stop()
	line, err := bufio.NewReader(out).ReadString('\n')
	succeeds(o.t, err)
	o.note(s, line)
}

func (o *operator) killABackup(s *shelf) {
	node := o.anyNode()
	cmd := exec.CommandContext(o.t.Context(), binary, o.arguments(s, node)...)
	succeeds(o.t, cmd.Start())
	s.followers[node] = cmd
	time.Sleep(time.Duration(o.random.IntN(150)) * time.Millisecond)
	s.kill(node)
}

// fill fills the small disk, and returns what makes room again.
func (o *operator) fill() func() {
	filler := filepath.Join(o.shelves[1].dir, "filler")
	f, err := os.Create(filler)
	for block := make([]byte, 1<<20); err == nil; {
		_, err = f.Write(block)
	}
	succeeds(o.t, f.Close())
	return func() { succeeds(o.t, os.Remove(filler)) }
}

func (o *operator) fillTheDisk(*shelf) {
	defer o.fill()()
	o.backUp(o.shelves[1], o.anyNode())
	o.verify(o.shelves[1])
}

// outrun writes more log to a shard than its leader keeps. Members that lack it get a snapshot, so
// their journals have a gap and a checkpoint.
func (o *operator) outrun(db *client.Client) {
	key, value := fmt.Sprint(ballast, o.random.IntN(100)), make([]byte, 200_000)
	for range 30 {
		succeeds(o.t, db.Put(o.t.Context(), key, value))
	}
	succeeds(o.t, db.Put(o.t.Context(), key, nil))
}

// cutPower restarts a node without its shared memory.
func (o *operator) cutPower(node string, meanwhile func()) {
	var of struct {
		Bootstrap uint64 `json:"Founding"`
	}
	text, err := os.ReadFile(filepath.Join(o.shelves[0].dir, "n1", "backup.json"))
	succeeds(o.t, err, json.Unmarshal(text, &of))
	_ = o.end(node, syscall.SIGKILL)
	rings, err := filepath.Glob(fmt.Sprintf("%s/anode-%x-%s-*", server.RingDir, of.Bootstrap, node))
	for _, ring := range rings {
		succeeds(o.t, err, os.Remove(ring))
	}
	meanwhile()
	o.running[node] = serve(o.t, filepath.Join(o.dir, node+".yaml"))
}

func (o *operator) join() {
	o.joined++
	o.start(fmt.Sprint("n", o.joined), "a", o.joined)
}

// replaceANode lets a node join, and drains another one.
func (o *operator) replaceANode(*shelf) {
	old := o.anyNode()
	o.join()
	o.healthy(len(o.running), 3)
	o.server = o.address(o.joined)
	o.want(0, "", "node drain --yes "+old)
	o.want(0, "removed", "node remove --yes "+old)
	succeeds(o.t, o.end(old, 0))
}

func (o *operator) moveSlots(*shelf) {
	o.shards = map[int]int{4: 5, 5: 3, 3: 4}[o.shards]
	o.want(0, "", fmt.Sprint("rebalance --yes --shards ", o.shards))
}

func newOperator(t *testing.T) *operator {
	o := &operator{fleet: newFleet(t), random: rand.New(rand.NewPCG(*operatorSeed, 1)), target: newSession(t), shards: 4}
	for i := range o.shelves {
		o.shelves[i] = &shelf{dir: t.TempDir(), followers: map[string]*exec.Cmd{}}
	}
	succeeds(t, syscall.Mount("tmpfs", o.shelves[1].dir, "tmpfs", 0, fmt.Sprintf("size=%dm", *operatorRounds*400)))
	t.Cleanup(func() { succeeds(t, syscall.Unmount(o.shelves[1].dir, syscall.MNT_DETACH)) })
	o.more = "durability: async\n" // so that a power loss takes writes that a backup may have
	o.join()
	return o
}

func newFleet(t *testing.T) *fleet {
	return &fleet{processes: newProcesses(t), running: map[string]*launch.Process{}}
}

func (o *operator) stop() {
	for _, s := range o.shelves {
		for node := range s.followers {
			s.kill(node)
		}
	}
	o.endAll()
}

// After each step of an operator, times that a command has reported are restored.
func TestSlowAnOperatorOfBackups(t *testing.T) {
	t.Parallel()
	o := newOperator(t)
	defer o.stop()
	db := o.open()
	ctx, stop := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	defer writer.Wait()
	defer stop()
	writer.Go(func() {
		if err := o.write(ctx, db); ctx.Err() == nil {
			t.Error(err)
		}
	})
	o.cron(o.shelves[0])
	o.cron(o.shelves[1])
	for range 3 {
		o.outrun(db)
		o.join()
	}
	o.healthy(4, 1)
	o.want(0, "", "rebalance --replicas 3 --yes")
	steps := map[string]func(*shelf){
		"cron": o.cron, "cron again": o.cron, "keep": o.keep, "follow": o.follow, "kill a backup": o.killABackup, "fill the disk": o.fillTheDisk,
		"cut the power": func(*shelf) { o.cutPower(o.anyNode(), func() { o.outrun(db) }) }, "replace a node": o.replaceANode, "move slots": o.moveSlots,
	}
	names, order := slices.Sorted(maps.Keys(steps)), rand.New(rand.NewPCG(*operatorSeed, 2))
	for range *operatorRounds {
		for _, i := range order.Perm(len(names)) {
			s := o.shelves[order.IntN(2)]
			t.Logf("seed %d: %s, %s", *operatorSeed, names[i], s.dir)
			o.healthy(4, 3)
			steps[names[i]](s)
			o.verify(s)
		}
		// Whatever has happened, backups of all nodes make the present restorable.
		s, began := o.shelves[order.IntN(2)], time.Now()
		o.healthy(4, 3)
		var end time.Time
		for _, node := range slices.Sorted(maps.Keys(o.running)) {
			end = o.backUp(s, node)
		}
		if end.Before(began) {
			t.Fatalf("the backups began at %v, and end at %v", began, end)
		}
		o.restores(end, s.dir)
		s.unfinished = false
		o.verify(s)
	}
}

func TestSlowKeepFreesAFullDisk(t *testing.T) {
	t.Parallel()
	o := newOperator(t)
	defer o.stop()
	o.backUp(o.shelves[0], "n1")
	db, s := o.open(), o.shelves[1]
	for i := range 500 { // each takes a block of the log
		succeeds(t, db.Put(t.Context(), "k", bytes.Repeat([]byte{byte(i)}, 4000)))
	}
	o.backUp(s, "n1")
	o.cutPower("n1", func() {}) // the node writes checkpoints
	o.healthy(1, 1)
	o.backUp(s, "n1")
	defer o.fill()()
	if end := o.backUp(s, "n1"); !end.IsZero() {
		t.Fatal("the disk is not full")
	}
	if end := o.backUp(s, "n1", "--keep", "1ms"); !end.Equal(latestOf(t, s.dir)) {
		t.Errorf("the backup reports %v, and ends at %v", end, latestOf(t, s.dir))
	}
}
