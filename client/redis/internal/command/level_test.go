package command

import (
	"strings"
	"testing"

	"github.com/anodekv/anode/client/redis/internal/resp"
)

func TestNewFormsWaitForTheUpgrade(t *testing.T) {
	h := start(t)
	cmd := &Command{Name: "new", Arity: 1, run: func(c *call) { c.requireUpgrade("new forms"); c.w.OK() }}
	reply := func() string {
		var w resp.Writer
		if err := h.RunAlone(t.Context(), nil, 0, cmd, split("new"), &w); err != nil {
			return "-ERR " + err.Error()
		}
		return string(w.Buf)
	}
	finish := h.holdLevel()
	if got := reply(); !strings.HasPrefix(got, "-ERR new forms need feature level 10") {
		t.Errorf("before the upgrade: %q", got)
	}
	finish()
	h.level.reached.Store(0) // as at a server that has just started
	if got := reply(); got != "+OK\r\n" {
		t.Errorf("after the upgrade: %q", got)
	}
}
