package command

import (
	"fmt"
	"testing"
)

func TestHintsKeepTheLatestValuesWithinTheirLimit(t *testing.T) {
	h := NewHints(100 * entryBytes)
	for i := range 1000 {
		h.set(fmt.Sprint(i), []byte("v"))
		h.set("busy", []byte("v"))
	}
	if n := len(h.young) + len(h.old); n > 100 || h.get("busy") == nil || h.get("970") == nil {
		t.Errorf("%d hints: %q, %q", n, h.get("busy"), h.get("970"))
	}
	h.set("busy", make([]byte, maxHintBytes+1))
	if h.set("970", nil); h.get("busy") != nil || h.get("970") != nil {
		t.Error("an outdated hint has stayed")
	}
}
