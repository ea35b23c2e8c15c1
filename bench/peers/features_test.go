package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/anodekv/anode/bench/launch"
	"github.com/anodekv/anode/bench/runner/rounds"
)

// untimed says for each interface why some of its names have no row.
var untimed = map[string]map[string]string{
	"redis": {
		"it is about a connection or the server": "ACL AUTH CLIENT COMMAND CONFIG DISCARD ECHO FUNCTION HELLO INFO LATENCY MONITOR " +
			"PUBSUB QUIT RESET ROLE SCRIPT SLOWLOG TIME",
		"it returns at once": "WAIT",
		"it is FLUSHDB for each database, and would delete the data of all rows": "FLUSHALL",
	},
	"go": {
		"it asks no server": "client.ReadKeyFile client.ConfigFromEnv client.ParseStamp Client.Cluster Client.EarlyCommits " +
			"Client.Replicas Client.ShardOf Client.Shards Client.Stats Client.Transport Error.Error Error.Unwrap Obstacle.Error " +
			"Obstacle.Is Outcome.String Snapshot.Time Stamp.Compare Stamp.IsZero Stamp.MarshalText Stamp.String Stamp.Time " +
			"Stamp.UnmarshalText Txn.Fork Txn.Rollback Txn.Sum Lock.Context Lock.Token",
		"it makes an option":                   "client.Attempts client.ExpiresAt client.Priority client.StampTo client.VersionTo",
		"it wraps calls that have a row":       "client.UpdateValue client.ViewValue lock.AcquireAs lock.Campaign lock.Lead lock.Leaders Lock.Do",
		"each row of the command line does it": "client.Open Client.Close",
		"a busy client answers it by itself":   "Client.NowFor",
		"it is for after a failure":            "Client.Copies Client.Outcome Client.Reopen Client.SnapshotWith",
		"it is about the cluster":              "client.OpenMonitor Monitor.Close Monitor.Status",
	},
	"cli": {"it needs an empty cluster each time; docs/benchmarks.md has its time": "restore"},
}

// checkCovered checks that each name of an interface has either a row or a reason.
func checkCovered(t *testing.T, via string, names []string) {
	t.Helper()
	timed, excused := map[string]bool{}, map[string]bool{}
	for _, f := range allFeatures() {
		switch {
		case f.via != via:
		case via == "go":
			for word := range strings.FieldsSeq(f.name) {
				timed[strings.TrimSuffix(word, ",")] = true
			}
		default:
			for _, command := range slices.Concat(parseTemplate(f.name)...) {
				timed[command[0]] = true
			}
		}
	}
	for _, list := range untimed[via] {
		for name := range strings.FieldsSeq(list) {
			excused[name] = true
			if timed[name] || !slices.Contains(names, name) {
				t.Errorf("%s: remove %s from untimed: it has a row, or does not exist", via, name)
			}
		}
	}
	for _, name := range names {
		if !timed[name] && !excused[name] {
			t.Errorf("%s: give %s a row in `peers features`, or a reason in untimed", via, name)
		}
	}
}

func TestEachCallOfTheClientHasARow(t *testing.T) {
	var names []string
	for _, dir := range []string{"../../client", "../../client/lock", "../../client/tuple"} {
		paths, _ := filepath.Glob(dir + "/*.go")
		for _, path := range slices.DeleteFunc(paths, func(p string) bool { return strings.HasSuffix(p, "_test.go") }) {
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			for _, decl := range file.Decls {
				fn, ok := decl.(*ast.FuncDecl)
				if !ok || !fn.Name.IsExported() {
					continue
				}
				owner := file.Name.Name
				if fn.Recv != nil {
					owner = strings.TrimPrefix(types.ExprString(fn.Recv.List[0].Type), "*")
				}
				if fn.Recv == nil || ast.IsExported(owner) {
					names = append(names, owner+"."+fn.Name.Name)
				}
			}
		}
	}
	checkCovered(t, "go", names)
}

// Each command has a row. Each row works on both systems, and leaves the data as large as it was.
// The rows after a failed one still run.
func TestFeatures(t *testing.T) {
	// The sizes of a row would be the same here.
	all := slices.CompactFunc(allFeatures(), func(a, b feature) bool { return a.name == b.name })
	for i := range all {
		f := &all[i]
		f.callers, f.data.keys, f.data.elements = min(f.callers, 2), min(f.data.keys, 2), min(f.data.elements, 10)
	}
	all = append(all, feature{via: "test", name: "failing", data: all[0].data, callers: 1, ours: sending(atAnode, "GET absent"), theirs: all[0].theirs})
	// A last row looks at the systems while they run.
	all = append(all, feature{via: "test", data: all[0].data, callers: 1, theirs: all[0].theirs,
		ours: func(ctx context.Context, b *testbed, c *caller) (operation, error) {
			checkCommandsCovered(t, b)
			checkSizes(t, b, all)
			return all[0].ours(ctx, b, c)
		}})
	var table strings.Builder
	withRedis(t, func(anode launch.Cluster) error {
		c := featureComparison{anode: anode, rounds: 1, length: time.Nanosecond}
		err := c.run(t.Context(), all, "", &table, io.Discard)
		if err == nil {
			return errors.New("the failing row has not failed")
		} else if strings.HasPrefix(err.Error(), "test failing") && !strings.Contains(err.Error(), "\n") {
			return nil
		}
		return err
	})
	if rows := strings.Count(table.String(), ") | "); rows != len(all)-1 {
		t.Errorf("%d rows, want %d:\n%s", rows, len(all)-1, &table)
	}
}

func checkCommandsCovered(t *testing.T, b *testbed) {
	commands, err := redis.Strings(dialFor(t, b.front).Do("COMMAND", "LIST"))
	if err != nil {
		t.Fatal(err)
	}
	checkCovered(t, "redis", strings.Fields(strings.ToUpper(strings.Join(commands, " "))))

	help, err := exec.Command(b.anode.Program, "--help").Output()
	if err != nil {
		t.Fatal(err)
	}
	_, group, _ := strings.Cut(string(help), "Data and backups:\n")
	group, _, _ = strings.Cut(group, "\n\n")
	checkCovered(t, "cli", strings.Fields(strings.Join(regexp.MustCompile(`(?m)^  \w+`).FindAllString(group, -1), "")))
}

func checkSizes(t *testing.T, b *testbed, all []feature) {
	sizeOf := map[string]string{"string": "STRLEN", "expiring": "STRLEN", "hash": "HLEN", "set": "SCARD", "list": "LLEN",
		"zset": "ZCARD", "lexset": "ZCARD", "stream": "XLEN"}
	for _, addr := range []string{b.front, b.redis.primary} {
		conn := dialFor(t, addr)
		for _, f := range all {
			kind, _, _ := strings.Cut(f.data.name, "-")
			for n := 0; sizeOf[kind] != "" && n < f.data.keys; n++ {
				size, err := redis.Int(conn.Do(sizeOf[kind], f.data.key(n)))
				if want := cmp.Or(f.data.elements, f.data.valueBytes); err != nil || size != want {
					t.Fatalf("%s has the size %d after all rows, want %d: %v", f.data.key(n), size, want, err)
				}
			}
		}
	}
}

func dialFor(t *testing.T, addr string) redis.Conn {
	conn, err := redis.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// Callers use all keys, and none of another caller.
func TestCallersDivideTheKeys(t *testing.T) {
	owners := map[string]int{}
	for id := range 4 {
		c := newCaller(dataset{name: "d", keys: 16}, id, 4)
		for range 1000 {
			c.next()
			if owner, used := owners[c.key]; used && owner != id {
				t.Fatalf("callers %d and %d use %s", owner, id, c.key)
			}
			owners[c.key] = id
		}
	}
	if len(owners) != 16 {
		t.Errorf("the callers use %d of 16 keys", len(owners))
	}
}

// A row must not time errors, or commands that find nothing.
func TestRepliesAreChecked(t *testing.T) {
	for reply, good := range map[string]bool{
		"+OK": true, ":0": true, "*2 $1 a *0": true,
		"-ERR": false, "$-1": false, "*-1": false, "*0": false, "*2 $1 a $-1": false, "*2 :1 -ERR": false, "*2 :1": false,
	} {
		r := respConn{in: bufio.NewReader(strings.NewReader(strings.ReplaceAll(reply+" ", " ", "\r\n")))}
		if err := r.receive(true); (err == nil) != good {
			t.Errorf("%q: %v", reply, err)
		}
	}
	failure := errors.New("failure")
	if _, err := repeat([]operation{func() error { return failure }}, time.Hour); err != failure {
		t.Errorf("a run with a failed operation: %v", err)
	}
}

func TestWorstRatiosComeFirst(t *testing.T) {
	row := func(name string, ratio float64) timing {
		return timing{feature: feature{via: "go", name: name}, ratio: rounds.Spread{Median: ratio}}
	}
	var table strings.Builder
	printTimings(&table, []timing{row("fast", 8), row("slow", 0.25), row("middle", 4)})
	if !regexp.MustCompile(`(?s)\| go \| 3 \| 0.250 \| 4.00 \| 2.00 \|.*slow.*middle.*fast`).MatchString(table.String()) {
		t.Error(&table)
	}
}

func TestAPatternMustChooseARow(t *testing.T) {
	c := featureComparison{rounds: 1, length: time.Second}
	for _, pattern := range []string{"^memcached", "("} {
		if err := c.run(t.Context(), allFeatures(), pattern, io.Discard, io.Discard); err == nil || !strings.Contains(err.Error(), pattern) {
			t.Errorf("%q: %v", pattern, err)
		}
	}
}
