package main_test

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/cmd/anode/internal/dump"
)

func TestExpiry(t *testing.T) {
	t.Parallel()
	s := newSession(t)
	s.want(0, "", "", "put", "--ttl", "1ms", "short", "v")
	s.want(0, "", "", "put", "--ttl", "1h", "a", "v")
	s.want(0, "", "", "cas", "--ttl", "2h", "--absent", "b", "v")
	s.want(0, "", "", "txn", "put c v ttl 3h; put d v")
	s.want(1, "", "--ttl is 0s: it must be positive", "put", "--ttl", "0", "e", "v")
	for deadline := time.Now().Add(time.Minute); s.do("", "get", "short").exit != 2; {
		if time.Now().After(deadline) {
			t.Fatal("the key does not expire")
		}
	}
	if got := s.do("", "scan").out; strings.Count(got, "\tv\t(expires 2") != 3 || !strings.HasSuffix(got, "\nd\tv\n") {
		t.Errorf("%q", got)
	}

	// A restore sets the same times.
	file, all := filepath.Join(t.TempDir(), "dump"), s.do("", "scan", "-o", "json").out
	var n struct{ Written, Expired int }
	s.json(&n, "dump", file)
	s.do("", "delete", "a", "b", "c", "d")
	s.json(&n, "restore", file)
	if got := s.do("", "scan", "-o", "json").out; got != all || strings.Count(got, `"expires"`) != 3 {
		t.Errorf("dumped\n%srestored\n%s", all, got)
	}

	// A key that has expired since the dump does not come back, even for a moment.
	var old bytes.Buffer
	w, _ := dump.NewWriter(&old, dump.Head{})
	_ = w.Add([]byte("old"), nil, 1)
	_, _ = w.Close()
	if err := os.WriteFile(file, old.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	s.do("", "delete", "a", "b", "c", "d")
	if s.json(&n, "restore", file); n.Written != 0 || n.Expired != 1 {
		t.Errorf("%+v", n)
	}
}
