package overview

import (
	"fmt"

	"github.com/anodekv/anode/shard/status"
)

// Slots counts the hash slots of a shard.
type Slots struct {
	// Owned are those that it has now, and Wanted those that it has when the plan is carried out.
	// Awaited are the wanted ones that have yet to arrive.
	Owned   int `json:"owned"`
	Wanted  int `json:"wanted"`
	Awaited int `json:"awaited"`
	// Unused: the shard was added, and has never had slots. No client needs it.
	Unused bool `json:"unused,omitempty"`
}

// Move is what a shard does to give hash slots away.
type Move struct {
	// Step is copying, holding or released. While it is empty, only Waits is set.
	Step   string `json:"step,omitempty"`
	Target uint32 `json:"target"`
	Slots  int    `json:"slots"`
	// Bytes have arrived at the target.
	Bytes int64  `json:"bytes"`
	Waits string `json:"waits,omitempty"`
}

// Words says how far the move has come.
func (m *Move) Words() string {
	text := fmt.Sprintf("gives %s to shard %d", SlotCount(m.Slots), m.Target)
	switch {
	case m.Step == "":
		return "waits: " + m.Waits
	case m.Waits != "":
		return text + ", and waits: " + m.Waits
	case m.Bytes > 0:
		return text + " (" + Bytes(m.Bytes) + " sent)"
	}
	return text
}

// SlotCount formats a number of slots.
func SlotCount(n int) string { return thousands(int64(n)) + Plural(n, " slot", " slots") }

// SlotChange formats the present and the wanted number of a shard's slots.
func SlotChange(owned, wanted int) string {
	if owned == wanted {
		return thousands(int64(owned))
	}
	return thousands(int64(owned)) + " -> " + thousands(int64(wanted))
}

// Shard returns the shard with a number. One that is removed, or not known yet, has the state
// [Unknown].
func (c *Cluster) Shard(g uint32) *Shard {
	if s := find(c.Shards, func(s Shard) bool { return s.Shard == g }); s != nil {
		return s
	}
	return &Shard{Shard: g, State: Unknown}
}

// share gives the shards their slots and moves, by the report with the latest plan.
func (c *Cluster) share(latest *status.Node) {
	for g, share := range latest.Shares {
		s := c.Shard(uint32(g))
		s.Slots, c.SlotsAwaited = new(Slots(share)), c.SlotsAwaited+share.Awaited
		if r := s.leading; r != nil && (r.Move.Step != "" || r.Move.Waits != "") && s.Serves() {
			s.Move = &Move{Step: r.Move.Step, Target: r.Move.Target, Slots: r.Move.Slots, Bytes: r.Move.Bytes, Waits: r.Move.Waits}
		}
	}
}

// forms reports whether the shard is new, and does not serve yet.
func (s *Shard) forms() bool { return s.Slots != nil && s.Slots.Unused && !s.Serves() }

// empty reports whether the shard only waits for its removal.
func (s *Shard) empty() bool {
	return s.Slots != nil && s.Slots.Owned+s.Slots.Wanted == 0 && s.Shard != 0
}

// moving reports whether the shard gets or loses slots.
func (s *Shard) moving() bool {
	return s.Move != nil || s.Slots != nil && (s.Slots.Awaited > 0 || s.Slots.Owned != s.Slots.Wanted)
}

// slotWords says what the numbers of slots and keys leave open.
func (s *Shard) slotWords() string {
	switch {
	case s.empty():
		return "; empty, will be removed"
	case !s.moving() && s.leading != nil && s.leading.Move.Foreign > 0 && !s.leading.Move.Receiving && s.Keys > 0:
		return "; still has keys that have moved"
	}
	return ""
}

// Moves says what the shards do to move slots, and which new ones they wait for. Those that wait
// come last.
func (c *Cluster) Moves() (lines []string) {
	var waiting []string
	for i := range c.Shards {
		switch s := &c.Shards[i]; {
		case s.Move == nil:
		case s.Move.Waits == "":
			lines = append(lines, fmt.Sprintf("shard %d: %s", s.Shard, s.Move.Words()))
		default:
			waiting = append(waiting, fmt.Sprintf("shard %d: %s", s.Shard, s.Move.Words()))
		}
	}
	if ids := c.which((*Shard).forms); len(ids) > 0 {
		lines = append(lines, ShardList(ids)+": new, and not serving yet")
	}
	return append(lines, waiting...)
}

// which returns the numbers of the shards that meet a condition.
func (c *Cluster) which(meets func(*Shard) bool) (ids []uint32) {
	for i := range c.Shards {
		if meets(&c.Shards[i]) {
			ids = append(ids, c.Shards[i].Shard)
		}
	}
	return ids
}
