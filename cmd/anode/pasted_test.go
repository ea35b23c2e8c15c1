package main_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/anodekv/anode/client/anodetest"
)

func smallSession(t *testing.T) *session {
	return sessionWith(t, anodetest.Start(t, anodetest.Nodes(1), anodetest.Shards(1)).Config())
}

func TestAQuotedWordInTheShellIsText(t *testing.T) {
	t.Parallel()
	s := smallSession(t)
	shell := func(input string, exit int, out, why string) {
		t.Helper()
		s.wantFrom(input, exit, out, why, "shell")
	}
	shell(`put user/ann 1; delete "--prefix=user/"; delete '--prefix' user/ "--"; count`, 0, "1\n", "no wildcards or folders")
	shell(`put "--help" "-" --ttl 1h; get "--help"; add n -5`, 0, "-\n-5\n", "")
	shell(`scan --keys-only --start "--help" --end "n"`, 0, "\"--help\"\n", "")
	shell(`delete "-a" --prefx user/`, 1, "", "unknown flag: --prefx")
	shell(`scan "-a" --start`, 1, "", "flag needs an argument")
	shell(`delete --prefix "--h"; count`, 0, "deleted: 1 keys that begin with \"--h\"\n2\n", "")
	shell(`delete user/`, 0, "", "with a prefix: anode delete --prefix user/\n")
}

func TestWhatScanPrintsCanBePastedIntoTheShell(t *testing.T) {
	t.Parallel()
	s := smallSession(t)
	s.want(0, "", "", "txn", "put user/ann 1", `put "--prefix=user/" "--ttl=1s"`, `put "-h" "-"`, `put -5 -5`, `put "--" "--"`, `put "\x01\xff" ""`)
	all := s.do("", "scan", "--end", "user/").out
	var deletes, puts string
	for line := range strings.Lines(all) {
		key, _, _ := strings.Cut(line, "\t")
		deletes, puts = deletes+"delete "+key+"\n", puts+"put "+line
	}
	s.wantFrom(deletes+"scan", 0, "user/ann\t1\n", "", "shell")
	s.wantFrom(puts+"scan --end user/", 0, all, "", "shell")
}

func TestAKeyAsScanPrintsItGetsAHint(t *testing.T) {
	t.Parallel()
	s := smallSession(t)
	const printed = `"user\x00\xff"`
	s.want(0, "", "", "txn", "put "+printed+" 1")
	s.want(0, printed+"\n", "", "scan", "--keys-only")
	for _, word := range []string{printed, strings.Trim(printed, `"`)} {
		for _, command := range []string{"get", "get -o json", "count", "scan", "scan --start", "delete", "delete --prefix"} {
			if got := s.do("", append(strings.Fields(command), word)...); !strings.Contains(got.errs, "prints as "+printed) {
				t.Errorf("%s %s: %+v", command, word, got)
			}
		}
		s.want(0, "", "in 'anode shell'", "put", word, "2")
		s.want(0, "", "", "delete", word) // this key exists, so it is the one that is meant
	}
	s.wantFrom("delete "+printed+"; count", 0, "0\n", "", "shell")
}

func TestTheHintAtAnUnknownFlagDeletesNoOtherKey(t *testing.T) {
	t.Parallel()
	if _, errs, exit := run(t, "delete", "--dry-run", "orders"); exit != 1 || strings.Contains(errs, "orders") {
		t.Errorf("exit code %d, %s", exit, errs)
	}
}

func TestACommandInAHintReachesTheSameCluster(t *testing.T) {
	t.Parallel()
	cluster := anodetest.Start(t, anodetest.Nodes(1), anodetest.Shards(1))
	s, file, server := sessionWith(t, cluster.Config()), filepath.Join(t.TempDir(), "a.dump"), cluster.Config().Servers[0]
	s.json(new(counts), "dump", file)
	leaveClosed(t, cluster)
	s.want(1, "", "run: anode restore --abandon --servers "+server+"\n", "restore", "--servers", server, file)
	s.want(1, "", "'anode user revoke --servers "+server+"'", "user", "set", "--servers", server, "shop")
}
