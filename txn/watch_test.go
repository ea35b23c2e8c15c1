package txn_test

import (
	"testing"

	"github.com/anodekv/anode/txn"
)

// selectsWrong returns the key about which the exact selection of "key" errs, or "".
func selectsWrong() string {
	s := txn.Selection{Prefix: []byte("key"), Exact: true}
	for key, want := range map[string]bool{"key": true, "key-backup": false} {
		if s.Covers([]byte(key)) != want {
			return key
		}
	}
	return ""
}

func TestAnExactSelectionCoversOneKey(t *testing.T) {
	if key := selectsWrong(); key != "" {
		t.Errorf("it errs about %q", key)
	}
}
