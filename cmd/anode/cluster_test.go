package main_test

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

// await waits until a condition holds.
func await(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for deadline := time.Now().Add(patience); !ok(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("not within %v: %s", patience, what)
		}
	}
}

// clusterStatus runs `anode status`, until ok accepts what it prints.
func (p *processes) clusterStatus(what string, exit int, ok func(out, errs string) bool, args ...string) {
	p.t.Helper()
	var out, errs string
	defer func() {
		if p.t.Failed() {
			p.t.Logf("the last output:\n%s%s", out, errs)
		}
	}()
	await(p.t, what, func() bool {
		var got int
		out, errs, got = run(p.t, slices.Concat([]string{"status"}, p.reach(), args)...)
		return got == exit && ok(out, errs)
	})
}

// An operator sees what is wrong with a cluster: nothing, a dead node, no quorum. No HTTP is
// needed.
func TestStatusOfTheCluster(t *testing.T) {
	t.Parallel()
	p := startProcesses(t)
	rows := func(want string) func(string, string) bool {
		return func(out, _ string) bool { return strings.Count(out, want) == 2 }
	}
	p.clusterStatus("both shards serve", 0, func(out, errs string) bool {
		return rows("a b c")(out, errs) &&
			strings.HasSuffix(out, "ok: 3 nodes, 2 shards; every shard survives 1 failure\n") &&
			errs == "" && !strings.Contains(out, "\x1b")
	})
	p.clusterStatus("the same in JSON", 0, func(out, _ string) bool {
		var c struct {
			OK     bool
			Shards []struct {
				State    string
				Survives int
			}
		}
		return json.Unmarshal([]byte(out), &c) == nil && c.OK && len(c.Shards) == 2 &&
			c.Shards[1].State == "ok" && c.Shards[1].Survives == 1
	}, "-o", "json")
	end := func(i int) { _ = p.nodes[i].End(os.Kill) } // it was killed, that is its error
	end(2)
	p.clusterStatus("one more failure stops both shards", 1, func(out, errs string) bool {
		return rows("c(silent)")(out, errs) && rows("degraded: 1 more failure stops it")(out, errs) &&
			strings.Contains(errs, "anode: c does not answer; 1 more failure stops shards 0-1")
	})
	end(1)
	p.clusterStatus("no quorum", 1, func(out, errs string) bool {
		return rows("NO QUORUM for ")(out, errs) &&
			strings.Contains(errs, "anode: shards 0-1 of 2 do not serve; b and c do not answer")
	})
	await(t, "a read names the cause", func() bool {
		_, errs, exit := run(t, append([]string{"get", "a", "--timeout", "1s"}, p.reach()...)...)
		return exit == 1 && strings.Contains(errs, "\nHint: shard ") && strings.HasSuffix(errs, " has no leader; see 'anode status'\n")
	})
	await(t, "the status of one node is a failure, too", func() bool {
		out, errs, exit := run(t, "status", "--admin", p.admin(0))
		return exit == 1 && strings.Contains(out, "no_quorum") && errs == "anode: node a is not ready\n"
	})
	end(0)
	_, errs, exit := run(t, append([]string{"status", "--timeout", "300ms"}, p.reach()...)...)
	if exit != 1 || !strings.Contains(errs, "cannot connect to ") {
		t.Errorf("without nodes: %d, %s", exit, errs)
	}
}

// ready waits until `anode status` succeeds. Nodes report their state with a delay.
func (s *session) ready() {
	s.t.Helper()
	await(s.t, "the cluster is ready", func() bool { return s.do("", "status").exit == 0 })
}

// Without a terminal, `anode top` says so, or prints JSON.
func TestTopWithoutATerminal(t *testing.T) {
	t.Parallel()
	s := newSession(t)
	s.want(1, "", "this is no terminal: use 'anode status', or 'anode top -o json'", "top")
	s.want(1, "", "--interval is 1ms: must be at least", "top", "--interval", "1ms")
}

func TestShell(t *testing.T) {
	t.Parallel()
	s := newSession(t)
	shell := func(input string, exit int, out, why string, args ...string) {
		t.Helper()
		s.wantFrom(input, exit, out, why, append([]string{"shell"}, args...)...)
	}
	shell("", 0, "", "")
	shell("put a 1; get a\nanode put 'b c' \"two\\twords\" # a comment\n\nget 'b c'; count", 0,
		"1\ntwo\twords\n2\n", "")
	shell("get a", 0, `{"key":"a","result":"found","value":"1","version":"V"}`+"\n", "", "-o", "json")
	shell("txn 'add a 1' 'add a 1'\nscan --keys-only\nexit\nget nothing", 0,
		"a\t2\na\t3\na\n\"b c\"\n", "")

	// The first failure ends a script, with the exit code of the command.
	shell("get a; get nothing; put a 9\nput a 9", 2, "3\n",
		"anode: not found: \"nothing\"\nanode: line 1: the command has failed; the rest is not run\n")
	shell("\nput a\n", 1, "", "Usage: anode put KEY VALUE")
	shell("gett a", 1, "", `unknown command "gett"`)
	shell("put a 'b", 1, "", "line 1: the quote is not closed; the rest is not run")
	shell("put a -", 1, "", "write it on the line of the command")
	shell("get a --timeout 1s", 1, "", "--timeout applies to the whole shell")
	shell("serve", 1, "", "unknown command")
	shell("get a", 0, "3\n", "")

	shell("begin\nadd a 5\nput b 1\nget b\ndelete 'b c'\nscan ''\ncommit\nget a", 0,
		"a\t8\n1\na\t8\nb\t1\n8\n", "")
	shell("BEGIN; Get a; scan --limit 1; scan b limit 1; Commit; GET a", 0, "8\na\t8\nb\t1\n8\n", "")
	shell("begin; get nothing; get a; rollback", 0, "8\n", `anode: not found: "nothing"`)
	shell("begin; get a b; delete a b; rollback; get a b", 0, "a\t8\nb\t1\na\t8\nb\t1\n", "")
	shell("begin; put a 0", 1, "", "the input ends inside a transaction: nothing of it was changed")
	shell("begin; put a 0; exit", 1, "", "the input ends inside a transaction")
	shell("begin; put a 0; check a = 5; commit", 2, "",
		`check a = 5 does not hold: "a" is "0"; nothing was changed; the transaction is rolled back`)
	shell("begin; cas a 1 2", 1, "", "cas does not work inside a transaction")
	shell("check a exists", 1, "", "check works only inside a transaction")
	shell("set a 1", 1, "", `unknown command "set": do you mean 'put'?`)
	shell("begin; del a", 1, "", `unknown command "del": do you mean 'delete'?`)
	shell("\\q", 1, "", "do you mean 'exit'?")
	shell("nonsense", 1, "", "enter 'help' to see the commands")
	shell("begin; delete a --stale b; commit", 1, "", "unknown flag --stale")
	shell("begin; get -h", 1, "", "unknown flag -h")
	shell("begin; begin", 1, "", "a transaction is open: end it with commit or rollback")
	for _, name := range []string{"check", "begin"} {
		if got := s.do("help "+name, "shell"); got.exit != 0 || !strings.Contains(got.out, "After 'begin'") ||
			!strings.Contains(got.out, "add KEY NUMBER") {
			t.Errorf("help %s: %+v", name, got)
		}
	}
	shell("commit", 1, "", "there is no transaction: start one with begin")
	shell("begin now", 1, "", "begin takes no arguments")
	shell("get a", 0, "8\n", "")
	s.ready()
	if got := s.do("begin; status; help; rollback", "shell"); got.exit != 0 ||
		!strings.Contains(got.out, "SHARD") || !strings.Contains(got.out, "check KEY") ||
		strings.Contains(got.out, "cas") {
		t.Errorf("%+v", got)
	}
	if got := s.do("status; help", "shell"); got.exit != 0 || !strings.Contains(got.out, "SHARD") ||
		!strings.Contains(got.out, "Read keys") || strings.Contains(got.out, "doctor") {
		t.Errorf("%+v", got)
	}
}
