package redis

import (
	"fmt"
	"time"

	"github.com/anodekv/anode/redis/internal/stats"
)

// maxScriptLines bounds the bytes that the scripts of one pipeline or EXEC keep for MONITOR.
const maxScriptLines = 16 << 20

// scriptTrace has the commands that the latest run of a script has called. They count only if its
// transaction commits.
type scriptTrace struct {
	calls stats.Tally
	// lines are for MONITOR, and omitted is the number of those that did not fit.
	lines   [][]byte
	omitted int
	// bytes is the memory of lines. shared is the sum for all scripts of the connection.
	bytes  int
	shared *int
}

func (t *scriptTrace) clear() {
	if t.bytes > 0 {
		*t.shared -= t.bytes
	}
	t.calls.Clear()
	t.lines, t.omitted, t.bytes = nil, 0, 0
}

func (t *scriptTrace) rejected(st *statistics, cl *call, reply []byte) {
	var cmd *stats.Command
	if cl.name() != "" {
		cmd = st.commands.Find(cl.name(), cl.args)
	}
	t.calls.Rejected(cmd, stats.Code(reply))
}

func (t *scriptTrace) called(st *statistics, cl *call, reply []byte, took time.Duration) {
	cmd := st.commands.Find(cl.name(), cl.args)
	t.calls.Called(cmd, took, stats.Code(reply))
	switch {
	case !st.monitors.active() || !isShown(cmd.Name):
	case *t.shared > maxScriptLines:
		t.omitted++
	default:
		line := monitorLine(cl.db, "lua", withoutSecrets(cl))
		size := cap(line) + overhead
		t.lines, t.bytes, *t.shared = append(t.lines, line), t.bytes+size, *t.shared+size
	}
}

// publish counts the commands, and shows them to the monitors.
func (t *scriptTrace) publish(st *statistics, stripe int64) {
	st.commands.Add(stripe, &t.calls)
	for _, line := range t.lines {
		st.monitors.send(line)
	}
	if t.omitted > 0 {
		st.monitors.send(monitorLine(0, "lua", [][]byte{fmt.Appendf(nil, "... (%d more commands)", t.omitted)}))
	}
}
