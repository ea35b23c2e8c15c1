package main_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// The commands of docs/access.md, and those of the tutorial about users, print what the pages show.
// Mistakes get an error that says what to do.
func TestManualOfAccess(t *testing.T) {
	host, dir := loopback(), t.TempDir()
	keys := filepath.Join(dir, "demo.keys")
	tutorial := console(t, "../../docs/tutorial.md", "Users and encryption")
	standing(t, append(strings.Fields(strings.NewReplacer("127.0.0.1", host, "demo.keys", keys).Replace(tutorial[0].command))[2:],
		"--admin", "off", "--redis", "off", "--offload", "off")...)
	var steps []step
	for _, section := range []string{"Give a program access", "Change a leaked key", "Take access away", "Keep a copy of the users"} {
		steps = append(steps, console(t, "../../docs/access.md", section)...)
	}
	if len(steps) < 10 {
		t.Fatalf("the page has only %d commands", len(steps))
	}
	follow(t, slices.Concat(steps, tutorial[1:]), host, dir, "ANODE_KEY_FILE="+keys)
	for _, name := range []string{"demo.keys", "billing.key", "new.key", "users.json"} {
		if info, err := os.Stat(filepath.Join(dir, name)); err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("%s: %v, %v", name, info, err)
		}
	}

	t.Chdir(dir)
	t.Setenv("ANODE_SERVERS", host+":7000")
	t.Setenv("ANODE_KEY_FILE", keys)
	for _, c := range []struct {
		line string
		exit int
		says string
	}{
		{"user add shop --read a --out other.key", 1, `user "shop" exists already`},
		{"user add other --read a --out shop.key", 1, "shop.key exists, and is never overwritten"},
		{"user add other --read a --out nowhere/other.key", 1, "write the credential to nowhere/other.key: no such file"},
		{"user add other", 1, "would have no rights"},
		{"user add other --write --admin", 1, "this looks like a flag"},
		{"user add other --admin --read a", 1, "--admin includes all keys"},
		{"user set default --read a", 1, "the holder of the client key"},
		{"user set shpo --read a", 1, `there is no user "shpo": do you mean "shop"?`},
		{"user rotate billing --out other.key", 1, `all credentials of user "billing" are revoked`},
		{"user revoke shop --old", 1, "has only one credential"},
		{"user list --key-file shop.key", 1, "credential of an admin"},
		{"rebalance --dry-run --key-file shop.key", 1, "credential of an admin"},
		{"dump all.dump --key-file shop.key", 1, "a dump needs a user with --read ''"},
		{"get bill/1 --key-file new.key", 1, "revoked"},
		{"user sync shop.key", 1, "shop.key: line 1: expected one record"},
		{"user sync /dev/null", 0, "/dev/null has no users"},
		{"user revoke shop --id 0123456789abcdef", 1, "has no credential 0123456789abcdef"},
		{"user list --all", 0, "revoked"},
		{"user lst", 1, "do you mean 'list'?"},
		{"user delete shop", 1, "do you mean 'revoke'?"},
		{"user add other --read a/ b/", 1, "repeat the flag for each prefix"},
		{"user add --write other", 1, "takes the next word as its prefix"},
		{"scan --key-file shop.key", 1, "name a prefix"},
		{"watch cart --key-file shop.key", 1, "name a prefix"},
		{"bench --keys 10 --key-file shop.key", 1, "needs a user with --write anode-bench/"},
		{"user add load --write anode-bench/", 0, "load.key"},
		{"bench -w ycsb-e --keys 10 --clients 8 --warmup 0s --for 300ms --key-file load.key", 0, " 0 errors"},
		{"user add ops --admin -o json", 0, `"admin":true,"version":1,"revoked":false,"file":"ops.key"}`},
		{"user revoke ops --key-file ops.key", 1, "would lose its rights half way"},
		{"user add glob --read a/* --key-file ops.key", 0, "there are no wildcards"},
	} {
		if out, errs, exit := run(t, strings.Fields(c.line)...); exit != c.exit || !strings.Contains(out+errs, c.says) {
			t.Errorf("%s: exit code %d, want %d and %q:\n%s%s", c.line, exit, c.exit, c.says, out, errs)
		}
	}
	left, _ := filepath.Glob("*.pending")
	if _, err := os.Stat("other.key"); err == nil || len(left) > 0 {
		t.Errorf("failed commands have left files: %v, %v", err, left)
	}
}
