package paxos

import (
	"errors"

	"github.com/anodekv/anode/internal/wire"
)

// Errors of Propose and Read. The call had no effect if one of them is returned.
var (
	ErrNotServing = errors.New("paxos: this replica is not a serving leader")
	ErrFull       = errors.New("paxos: queue full")
	ErrTooLarge   = errors.New("paxos: command too large")
)

const (
	// commandOverhead and batchOverhead bound the bytes that MessagePack adds to a command and to a
	// batch.
	commandOverhead = 5
	batchOverhead   = 16
	// entriesOverhead bounds the bytes that are added when a batch is sent in an Entries message.
	entriesOverhead = 32
	// MaxCommand is the size of the largest command: alone in its batch it must fit into one frame.
	MaxCommand = wire.MaxStreamBody - entriesOverhead - batchOverhead - commandOverhead
	// windowBytes bounds the bytes in flight, as Limits.Window bounds the number of entries. One
	// entry of any size is always sent.
	windowBytes = 16 << 20
	// largeBatchBytes bounds an entry with several large commands. A follower receives it in one
	// piece, and it stays in the processor's cache from one copy to the next.
	largeBatchBytes = 128<<10 - wire.HeaderSize
	// gsoBatchBytes bounds an entry that travels in pieces. No command of up to packetBytes
	// needs them on a network with the usual MTU.
	gsoBatchBytes = instantBytes - wire.MaxEncryptionBytes
	packetBytes   = 1400 - wire.HeaderSize
)

// serving reports whether clients may be served: this replica leads, is not silent, a majority
// holds the log with which its view began, and the log does not end with a change of members.
func (c *Core) serving() bool {
	return c.leads() && c.lead.established && !c.lead.silent && !c.ended && c.lead.sealed == nil
}

// Propose queues a command for the log. It does not copy the command. A queued command can still be
// lost; it is chosen only when it is returned in Ready.Chosen.
func (c *Core) Propose(now Time, command []byte) error {
	c.agenda.openLog()
	c.now = now
	l := &c.lead
	switch {
	case !c.serving():
		return ErrNotServing
	case len(command) > MaxCommand:
		return ErrTooLarge
	case l.queue.len() >= c.cfg.Limits.QueueCommands || l.queue.bytes+len(command) > c.cfg.Limits.QueueBytes:
		return ErrFull
	}
	l.queue.push(command)
	return nil
}

// proposeQueued turns queued commands into ops, as far as the window allows, and starts a
// read-index round for waiting reads. Ready calls it, so that commands that arrive together share
// an op.
func (c *Core) proposeQueued() {
	if !c.serving() {
		return
	}
	l := &c.lead
	if l.queue.len() > 0 {
		c.followers.adjustThrottle(c.now, &c.log)
	}
	before := len(c.out.Send)
	if l.step.Stepped && c.log.windowOpen(&c.cfg.Limits) {
		l.step.Proposed = c.Wall(c.now)
		body := batchBody.Append(c.log.cut(2*batchOverhead), &l.step)
		l.step = Batch{}
		c.appendEntry(body)
	}
	for l.queue.len() > 0 && c.log.windowOpen(&c.cfg.Limits) && c.now >= c.followers.nextEntryAt() {
		n, size := c.cut(l.queue.front(l.queue.len()))
		l.batch = Batch{Proposed: c.Wall(c.now), Commands: l.queue.front(n)}
		body := batchBody.Append(c.log.cut(size), &l.batch)
		l.batch = Batch{}
		l.queue.drop(n)
		l.logged += uint64(n)
		c.appendEntry(body)
		c.followers.delayNext(c.now, len(body))
	}
	if c.cfg.Limits.BatchCommands != 1 { // that limit asks for no batching at all
		markBurst(c.out.Send[before:], c.cfg.Limits.Window)
	}
	c.startReadRound()
}

// cut returns how many of the commands fill the next batch, and an upper bound of its size in
// bytes. A batch that begins with a command too large for a packet travels as a GSO batch or by TCP
// in any case, so it takes more commands. Other batches fit one packet, because native XDP gets
// each packet alone, and could not acknowledge a GSO batch; see [Limits.GSOBatches].
func (c *Core) cut(commands [][]byte) (n, size int) {
	limit := c.batchBytes()
	if len(commands[0]) > max(limit, instantBytes) {
		limit = max(limit, largeBatchBytes)
	} else if len(commands[0]) > max(limit, packetBytes) || c.cfg.Limits.GSOBatches {
		limit = max(limit, gsoBatchBytes)
	}
	return fit(commands, limit, c.cfg.Limits.BatchCommands)
}

// fit returns how many commands or entries fit into a body of limit bytes, and an upper bound of
// its size. It takes at least one, and not more than most unless that is 0.
func fit(items [][]byte, limit, most int) (n, size int) {
	size = batchOverhead
	for _, item := range items {
		next := size + len(item) + commandOverhead
		if n > 0 && (next > limit || n == most) {
			break
		}
		n, size = n+1, next
	}
	return n, size
}

// appendEntry appends an op to the leader's log and sends it to all followers.
func (c *Core) appendEntry(body []byte) {
	op := c.log.own(body)
	c.leases.sent(c.now, op)
	c.send(Everyone, frame(wire.KindAccept, c.lastNormal, op, c.log.chosen, body))
	c.followers.appended(c.now, op, len(body))
	c.advanceChosen()
}

// queue is a queue of commands. It reuses its memory: removed commands are overwritten when they
// take more than half of the slice.
type queue struct {
	commands [][]byte
	head     int // the commands before it were removed
	bytes    int
}

func (q *queue) len() int { return len(q.commands) - q.head }

func (q *queue) front(n int) [][]byte { return q.commands[q.head : q.head+n : q.head+n] }

func (q *queue) push(command []byte) {
	q.commands = append(q.commands, command)
	q.bytes += len(command)
}

func (q *queue) drop(n int) {
	for _, command := range q.front(n) {
		q.bytes -= len(command)
	}
	clear(q.front(n))
	q.head += n
	if q.head > len(q.commands)/2 {
		rest := copy(q.commands, q.commands[q.head:])
		clear(q.commands[rest:])
		q.commands, q.head = q.commands[:rest], 0
	}
}
