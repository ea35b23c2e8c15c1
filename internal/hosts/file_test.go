package hosts

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestOnlyAFileThatHasJustChangedIsRead(t *testing.T) {
	path := filepath.Join(t.TempDir(), "hosts")
	if err := os.WriteFile(path, []byte("# 10.0.0.9 a\n10.0.0.1 b A # c\nfd00::1\ta\nnonsense a\n10.0.0.2\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		network, host string
		age           time.Duration
		want          string
	}{
		{"ip", "a", 0, "[10.0.0.1 fd00::1]"}, {"ip4", "a", 0, "[10.0.0.1]"}, {"ip6", "a", 0, "[fd00::1]"},
		{"ip", "c", 0, "[]"}, {"ip", "a", time.Minute, "[]"},
	} {
		if err := os.Chtimes(path, time.Time{}, time.Now().Add(-c.age)); err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(inChangedFile(path, c.network, c.host)); got != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
}
