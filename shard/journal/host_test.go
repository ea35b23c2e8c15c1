package journal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"testing"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
)

// machine is a state machine whose state is a checksum of everything that was applied.
type machine struct {
	Op  wire.Op
	Sum uint64
}

func (m *machine) Empty(e wire.Epoch) { *m = machine{Op: e.Base()} }

func (m *machine) Load(op wire.Op, data io.Reader) error {
	if err := binary.Read(data, binary.LittleEndian, m); err != nil {
		return err
	}
	if m.Op != op {
		return fmt.Errorf("a checkpoint at op %d has the state after op %d", op, m.Op)
	}
	_, err := io.Copy(io.Discard, data)
	return err
}

func (m *machine) Apply(op wire.Op, body []byte) {
	if op != m.Op+1 {
		panic(fmt.Sprintf("op %d is applied after op %d", op, m.Op))
	}
	var b [16]byte
	binary.LittleEndian.PutUint64(b[:], m.Sum)
	binary.LittleEndian.PutUint64(b[8:], uint64(op))
	sum := xxhash.New()
	_, _ = sum.Write(b[:])
	_, _ = sum.Write(body)
	m.Op, m.Sum = op, sum.Sum64()
}

// Newer returns false: every version understands the sum.
func (m *machine) Newer() bool { return false }

// laterMachine is a machine that this version understands only before an op.
type laterMachine struct {
	machine
	until wire.Op
}

func (m *laterMachine) Newer() bool { return m.Op >= m.until }

// testPatience is for what takes milliseconds on a machine that is not busy.
const testPatience = time.Minute

// host is a replica without a protocol. It remembers what it has appended, and compares that with
// what a restart finds.
type host struct {
	t     testing.TB
	cfg   Config
	files files
	*Journal

	view   wire.View
	log    [][]byte // of the first epoch
	chosen wire.Op
}

// newHost returns a replica with a new journal. With a ring, records survive a killed process at
// once.
func newHost(t testing.TB, ring bool, adapt ...func(*Config)) *host {
	dir := t.TempDir()
	cfg := Config{Dir: filepath.Join(dir, "journal"), Owner: Owner{1, 2, 3, 1}, Delay: time.Millisecond,
		SegmentBytes: 64 << 10, RingBytes: 256 << 10, KeepBytes: 1 << 10}
	if ring {
		cfg.Ring = filepath.Join(dir, "shm", "ring")
	}
	for _, f := range adapt {
		f(&cfg)
	}
	h := &host{t: t, cfg: cfg, files: &system{}}
	if saved, _, err := h.open(); err != nil || saved != nil {
		t.Fatalf("a new journal: %+v, %v", saved, err)
	}
	t.Cleanup(func() { h.Abandon() })
	return h
}

func (h *host) open() (*paxos.SavedState, *machine, error) {
	h.cfg.Incarnation++
	state := &machine{}
	j, saved, err := open(h.cfg, state, h.files)
	if err == nil {
		h.Journal = j
	}
	return saved, state, err
}

// append appends records, and waits while the ring is full.
func (h *host) append(r *paxos.JournalRecords) {
	h.t.Helper()
	deadline := time.Now().Add(testPatience)
	for {
		err := h.Append(r)
		if err == nil {
			return
		}
		if !errors.Is(err, ErrFull) || time.Now().After(deadline) {
			h.t.Fatal(err)
		}
		time.Sleep(100 * time.Microsecond)
	}
}

// entries makes n entries after op.
func (h *host) entries(op wire.Op, n, size int) (all []paxos.Entry) {
	for range n {
		op++
		body := bytes.Repeat([]byte{byte(op), byte(h.view), byte(op >> 8)}, size/3+1)[:size]
		all = append(all, paxos.Entry{Op: op, Body: body})
	}
	return all
}

// enter enters the next view with a log of n new entries after op.
func (h *host) enter(from wire.Op, n, size int, begins paxos.Beginning) {
	h.t.Helper()
	h.view++
	h.record(&paxos.Enter{View: h.view, From: from, Begins: begins}, h.entries(from, n, size))
}

// extend appends n entries, one at a time. All but the last three are chosen.
func (h *host) extend(n, size int) {
	h.t.Helper()
	for range n {
		last := wire.Op(len(h.log))
		if last > 2 {
			h.chosen = max(h.chosen, last-2)
		}
		h.record(nil, h.entries(last, 1, size))
	}
}

func (h *host) record(e *paxos.Enter, entries []paxos.Entry) {
	h.t.Helper()
	h.append(&paxos.JournalRecords{Enter: e, Entries: entries, Chosen: h.chosen})
	if e != nil {
		h.log = h.log[:e.From]
	}
	for _, e := range entries {
		h.log = append(h.log, e.Body)
	}
}

// awaitDurable waits until everything is durable.
func (h *host) awaitDurable() {
	h.t.Helper()
	for began := time.Now(); ; time.Sleep(100 * time.Microsecond) {
		if v, op := h.Durable(); v == h.view && op == wire.Op(len(h.log)) {
			return
		} else if time.Since(began) > testPatience {
			h.t.Fatalf("view %d and op %d are durable, of view %d and op %d: %+v", v, op, h.view, len(h.log), h.Stats())
		}
	}
}

// checkpoint writes a checkpoint of the state after the last chosen op.
func (h *host) checkpoint(bytes int) error { return h.beginCheckpoint(bytes)() }

// beginCheckpoint returns a function that writes a checkpoint, in any goroutine.
func (h *host) beginCheckpoint(bytes int) (write func() error) {
	h.t.Helper()
	state := h.stateAt(h.chosen)
	r := &paxos.JournalRecords{Enter: &paxos.Enter{View: h.view, From: h.chosen}, Chosen: h.chosen}
	for i, body := range h.log[h.chosen:] {
		r.Entries = append(r.Entries, paxos.Entry{Op: h.chosen + wire.Op(i) + 1, Body: body})
	}
	c, err := h.BeginCheckpoint(h.chosen, r)
	for ; errors.Is(err, ErrFull); c, err = h.BeginCheckpoint(h.chosen, r) {
		time.Sleep(100 * time.Microsecond)
	}
	return func() error {
		if err != nil {
			return err
		}
		if err := binary.Write(c, binary.LittleEndian, state); err != nil {
			c.Abort()
			return err
		}
		if _, err := c.Write(make([]byte, bytes)); err != nil {
			c.Abort()
			return err
		}
		return c.Commit()
	}
}

func (h *host) stateAt(op wire.Op) *machine {
	m := &machine{}
	for i, body := range h.log[:op] {
		m.Apply(wire.Op(i)+1, body)
	}
	return m
}

// restart opens the journal again. The state must be complete, and contain at least the log up to
// an op.
func (h *host) restart(atLeast int) {
	h.t.Helper()
	saved, state, err := h.open()
	if err != nil {
		h.t.Fatal(err)
	}
	if saved == nil || !saved.Complete {
		h.t.Fatalf("the state is not complete: %v", h.Incomplete())
	}
	if wrong := h.compare(saved, state); wrong != "" {
		h.t.Fatal(wrong)
	}
	last := int(saved.Base) + len(saved.Bodies)
	if last < atLeast || saved.View != h.view {
		h.t.Fatalf("found the log of view %d up to op %d, and lost that of view %d up to op %d", saved.View, last, h.view, atLeast)
	}
	h.log = h.log[:last]
	h.chosen = saved.Chosen
}

// compare returns what is wrong with a saved state.
func (h *host) compare(saved *paxos.SavedState, state *machine) string {
	last := int(saved.Base) + len(saved.Bodies)
	switch {
	case saved.Base > saved.Applied || saved.Applied > saved.Chosen || int(saved.Chosen) > last:
		return fmt.Sprintf("base %d, applied %d, chosen %d, last %d", saved.Base, saved.Applied, saved.Chosen, last)
	case last > len(h.log):
		return fmt.Sprintf("op %d was never appended", last)
	case *state != *h.stateAt(saved.Applied):
		return fmt.Sprintf("the state is not that after op %d", saved.Applied)
	}
	for i, body := range saved.Bodies {
		if op := int(saved.Base) + i; !bytes.Equal(body, h.log[op]) {
			return fmt.Sprintf("op %d has another body", op+1)
		}
	}
	return ""
}
