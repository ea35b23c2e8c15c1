package client

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/watch"
)

// Stamp is a place in the order of all commits of a cluster. A watch continues after it. To save a
// stamp, use [Stamp.String] and [ParseStamp], or an encoding like JSON. Compare stamps with
// [Stamp.Compare], not with ==. The zero Stamp is before all others.
//
// Of two transactions with a common key that one of them writes, the later one has the higher
// stamp. So the stamp of the commit that took a lock is a fencing token.
//
// A watch of one key or hash tag asks only one shard. Its stamps continue only watches within the
// same hash slot, because the other shards may still commit before them.
type Stamp struct {
	at txn.Stamp
	// cluster is a part of the cluster's bootstrap number.
	cluster uint32
	// generations are those of the shards when the stamp was given, as decimal numbers with dots
	// between them. The last one is that of all further shards of the bootstrap. Later shards are
	// listed, or unknown.
	generations string
	// slot is empty, or the only hash slot in which a watch may continue, in decimal.
	slot string
	// early is set while the stamp is that of a running transaction, see [StampTo]. It records that
	// somebody has asked for its value.
	early *atomic.Bool
}

// use records a use of the value.
func (s Stamp) use() {
	if s.early != nil {
		s.early.Store(true)
	}
}

// checkUnused returns an error if a transaction's stamp was used before its commit. s may be nil.
func (s *Stamp) checkUnused() error {
	if s == nil || s.early == nil || !s.early.Load() {
		return nil
	}
	return newError("commit", "", ErrInvalid, errors.New("the stamp of StampTo was used before the commit, which determines it: "+
		"use it after Update has returned, and keep the stamp of an earlier commit in another variable"))
}

// unknownGeneration stands for the generation of a shard that had no part in a stamp.
const unknownGeneration = "x"

// newStamp returns a stamp that some shards have given.
func (c *Client) newStamp(at txn.Stamp, shards []watch.Shard) Stamp {
	return Stamp{at: at, cluster: uint32(c.bootstrap), generations: generationsOf(c.conn.Layout(), shards)}
}

// slotMark is between the generations and the slot in the text of a stamp. No generation has a
// leading 0. Earlier releases take the slot for the generation of a shard that does not exist.
const slotMark = ".0"

// slotOf returns the field slot for a set, which is empty unless the set has one slot.
func slotOf(of slots.Set) string {
	if of.Count() != 1 {
		return ""
	}
	return strconv.Itoa(int(of[0].From))
}

// ofWatch returns s as a watch of some slots gives it. The shards that the watch has asked are
// known in s.
func (s Stamp) ofWatch(l *slots.Layout, of slots.Set) Stamp {
	all := listGenerations(l, s.shards(l))
	if slot := slotOf(of); slot != "" && slices.Contains(all, unknownGeneration) {
		s.generations, s.slot = strings.Join(all, "."), slot
	}
	return s
}

// continues reports whether a watch of some slots may begin after s.
func (s Stamp) continues(of slots.Set) bool { return s.slot == "" || s.slot == slotOf(of) }

// listGenerations returns the generation of each shard of a layout.
func listGenerations(l *slots.Layout, shards []watch.Shard) []string {
	all := slices.Repeat([]string{unknownGeneration}, l.Shards())
	for _, s := range shards {
		if s.Known {
			all[s.ID] = strconv.Itoa(int(s.Generation))
		}
	}
	return all
}

// generationsOf returns the field generations of a stamp.
func generationsOf(l *slots.Layout, shards []watch.Shard) string {
	all, bootstrapped := listGenerations(l, shards), int(l.Bootstrap().Shards)
	for n := len(all); n > bootstrapped && all[n-1] == unknownGeneration || n > 1 && n <= bootstrapped && all[n-1] == all[n-2]; n-- {
		all = all[:n-1]
	}
	return strings.Join(all, ".")
}

// shards returns all shards of a layout with the generations that they had.
func (s Stamp) shards(l *slots.Layout) []watch.Shard {
	all := strings.Split(s.generations, ".")
	shards := make([]watch.Shard, l.Shards())
	for g := range shards {
		n, err := strconv.ParseUint(all[min(g, len(all)-1)], 10, 16)
		listed := g < max(len(all), int(l.Bootstrap().Shards))
		shards[g] = watch.Shard{ID: wire.ShardID(g), Generation: wire.Generation(n), Known: err == nil && listed}
	}
	return shards
}

// IsZero reports whether s is the zero Stamp.
func (s Stamp) IsZero() bool { return s == Stamp{early: s.early} }

// Compare returns -1 if s is before other, +1 if it is after it, and 0 if they are the same place.
func (s Stamp) Compare(other Stamp) int {
	s.use()
	other.use()
	return s.at.Compare(other.at)
}

// Time returns the commit timestamp, by the clocks of the shards. Several commits can have the same
// timestamp.
func (s Stamp) Time() time.Time {
	s.use()
	if s.IsZero() {
		return time.Time{}
	}
	return time.Unix(0, int64(s.at.Time))
}

// String returns the stamp as text, which is empty for the zero Stamp. The texts of different
// commits sort like their stamps.
func (s Stamp) String() string {
	s.use()
	if s.IsZero() {
		return ""
	}
	text := fmt.Sprintf("%016x-%08x-%08x-%s", int64(s.at.Time), s.at.Tie, s.cluster, s.generations)
	if s.slot != "" {
		text += slotMark + s.slot
	}
	return text
}

// ParseStamp is the inverse of [Stamp.String]. Its error is an [ErrInvalid].
func ParseStamp(text string) (Stamp, error) {
	var s Stamp
	if text == "" {
		return s, nil
	}
	_, err := fmt.Sscanf(text, "%x-%x-%x-%s", &s.at.Time, &s.at.Tie, &s.cluster, &s.generations)
	for g := range strings.SplitSeq(s.generations, ".") {
		if _, bad := strconv.ParseUint(g, 10, 16); g != unknownGeneration {
			err = cmp.Or(err, bad)
		}
	}
	if i := strings.LastIndexByte(s.generations, '.'); i >= 0 {
		if slot, marked := strings.CutPrefix(s.generations[i:], slotMark); marked && slot != "" {
			s.generations, s.slot = s.generations[:i], slot
		}
	}
	if err != nil || s.at.Time <= 0 || s.String() != text {
		return Stamp{}, newError("parse", text, ErrInvalid, errors.New("this is not a stamp"))
	}
	return s, nil
}

// MarshalText implements [encoding.TextMarshaler].
func (s Stamp) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// UnmarshalText implements [encoding.TextUnmarshaler].
func (s *Stamp) UnmarshalText(text []byte) (err error) {
	*s, err = ParseStamp(string(text))
	return err
}

// StampTo lets [Client.Update] or [Client.CompareAndSwap] store the stamp of its commit. It stores
// the zero Stamp if the transaction fails or writes nothing. Only the commit determines the stamp:
// if the function of the Update uses it before, the transaction fails with [ErrInvalid].
//
// The stamp is higher than all that this client has got before. If one of those stamps is more than
// a second ahead of a shard's clocks, Update fails with [ErrClock]. With commit: tapir, the option
// costs a second round trip, because only the logs know the stamp.
func StampTo(stamp *Stamp) Option { return func(o *options) { o.stamp = stamp } }
