package redis

import (
	"strings"
	"time"

	"github.com/anodekv/anode/redis/internal/resp"
	"github.com/anodekv/anode/redis/internal/stats"
)

// measurement follows the running commands of a connection, for the statistics, SLOWLOG and
// MONITOR. It reads the outcome from their replies, so it counts each command once, however often
// its transaction has run.
type measurement struct {
	began time.Duration
	mark  int // where the replies begin in the connection's buffer
	// blocked means that the command was recorded when it began to wait.
	blocked bool
	inExec  bool
	addr    string // see peer
	// scriptBytes is the memory of the lines that the running scripts keep for MONITOR.
	scriptBytes int
}

// clock is cheaper than time.Now, because it reads only the monotonic clock.
func (s *server) clock() time.Duration { return time.Since(s.began) }

// peer returns the address of the client.
func (c *conn) peer() string {
	if c.measure.addr == "" {
		c.measure.addr = c.sock.RemoteAddr().String()
	}
	return c.measure.addr
}

// begin begins a measurement. One of the finish methods ends it.
func (c *conn) begin() {
	c.measure.began, c.measure.mark, c.measure.blocked = c.s.clock(), len(c.w.Buf), false
}

// measured returns the time since begin, and the replies since then that are not sent yet.
func (c *conn) measured() (took time.Duration, replies []byte) {
	return c.s.clock() - c.measure.began, c.w.Buf[min(c.measure.mark, len(c.w.Buf)):]
}

// finish records a single command.
func (c *conn) finish(cl *call) {
	took, reply := c.measured()
	if !c.measure.blocked {
		c.record(cl, reply, took)
		c.logIfSlow(cl, took)
		c.s.stats.spikes.add(took)
	} else if code := stats.Code(reply); code != "" {
		c.s.stats.commands.Find(cl.name(), cl.args).Failed(c.id)
		c.s.stats.commands.Errors.Add(code, 1)
	}
}

// finishEarly records a command that is going to wait. That time does not count.
func (c *conn) finishEarly(cl *call) {
	c.finish(cl)
	c.measure.blocked = true
}

// runOwn runs and records a command about the connection or the server.
func (c *conn) runOwn(cl *call) {
	m := c.multi
	c.begin()
	c.measure.inExec = m != nil && cl.own.name == "exec"
	if cl.own.run(c, cl.args); !c.measure.inExec {
		c.finish(cl)
		return
	}
	c.measure.inExec = false
	took, reply := c.measured()
	g := callGroup{took: took, size: len(m.calls)}
	if len(reply) > 0 {
		if kind, n, replies := resp.Head(reply); kind == '*' && n == len(m.calls) {
			for i := range m.calls {
				replies = g.add(c, &m.calls[i], replies)
			}
		}
	}
	g.end(c)
	c.record(cl, reply, took)
}

// finishPending records pending commands that have run.
func (c *conn) finishPending(pending []request) {
	took, replies := c.measured()
	g := callGroup{took: took, size: len(pending)}
	for i := range pending {
		r := &pending[i]
		if e := r.single[0].eval; e != nil && r.err != nil {
			e.trace.clear()
		}
		replies = g.add(c, &r.single[0], replies)
	}
	g.end(c)
}

// callGroup is commands that have run together. The client has waited the whole time for each.
//
// One slow pipeline must not fill the slow log with commands that only had to wait. So unless the
// time suffices to make each of them slow, the log gets only the likeliest cause.
type callGroup struct {
	took   time.Duration
	size   int
	cause  *call
	weight int64
}

// add records a command, whose reply is the first one. It returns the other replies.
func (g *callGroup) add(c *conn, cl *call, replies []byte) (rest []byte) {
	reply := replies
	if g.size > 1 {
		reply, rest = resp.Split(replies)
	}
	c.record(cl, reply, g.took)
	switch log := &c.s.stats.slowlog; {
	case !log.isSlow(g.took):
	case log.isSlow(g.took / time.Duration(g.size)):
		c.logIfSlow(cl, g.took)
	default:
		if weight := cl.weight(reply); weight > g.weight {
			g.cause, g.weight = cl, weight
		}
	}
	return rest
}

// weight ranks the commands of a slow group: scripts first, and then by their bytes.
func (cl *call) weight(reply []byte) int64 {
	weight := int64(len(reply))
	for _, arg := range cl.args {
		weight += int64(len(arg))
	}
	if cl.eval != nil {
		weight += 1 << 40
	}
	return weight
}

func (g *callGroup) end(c *conn) {
	if g.cause != nil {
		c.logIfSlow(g.cause, g.took)
	}
	c.s.stats.spikes.add(g.took)
	c.measure.scriptBytes = 0
}

// record counts a command that has run, and shows it to the monitors.
func (c *conn) record(cl *call, reply []byte, took time.Duration) {
	st := &c.s.stats
	cmd, code := st.commands.Find(cl.name(), cl.args), stats.Code(reply)
	if cmd.Called(c.id, took); code != "" {
		cmd.Failed(c.id)
	}
	// A script that passes on the error of a command adds no second one.
	if code != "" && (cl.eval == nil || cl.eval.trace.calls.LastCode != code) {
		st.commands.Errors.Add(code, 1)
	}
	if st.monitors.active() && isShown(cmd.Name) {
		st.monitors.send(monitorLine(cl.db, c.peer(), withoutSecrets(cl)))
	}
	if cl.eval != nil {
		cl.eval.trace.publish(st, c.id)
	}
}

// countError counts the error for input that does not run.
func (c *conn) countError(text string) {
	code, _, _ := strings.Cut(text, " ")
	c.s.stats.commands.Errors.Add(strings.Clone(code), 1)
}

func (c *conn) countRejected(cl *call) {
	if cl.name() != "" {
		c.s.stats.commands.Find(cl.name(), cl.args).Rejected(c.id)
	}
}

// name returns the name of the command, or "" if it is unknown.
func (cl *call) name() string {
	switch {
	case cl.data != nil:
		return cl.data.Name
	case cl.own != nil:
		return cl.own.name
	}
	return ""
}
