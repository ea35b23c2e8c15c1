package leader

import (
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/leader/times"
)

// A node leaves the defaults of two settings to this package. The reference takes them from the
// example in cmd/anode/internal/config.
func TestTheManualShowsTheDefaultTimeouts(t *testing.T) {
	page, err := os.ReadFile("../../docs/settings.md")
	if err != nil {
		t.Fatal(err)
	}
	for key, want := range map[string]wire.Duration{"transaction-timeout": times.DefaultRecoverAfter, "session-timeout": times.DefaultSessionTimeout} {
		row := regexp.MustCompile("(?m)^\\| `" + key + "` \\| `(\\w+)`").FindSubmatch(page)
		if row == nil {
			t.Fatalf("the page has no default of %s", key)
		}
		if got, err := time.ParseDuration(string(row[1])); err != nil || got != time.Duration(want) {
			t.Errorf("the page shows %s: %s, and the default is %v", key, row[1], time.Duration(want))
		}
	}
}
