package backup

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/topology"
	"github.com/anodekv/anode/txn/twopc"
)

// lagTime is more than the ends of two shards differ while both are followed.
const lagTime = txn.Timestamp(10 * time.Second)

// near reports whether two times differ by lagTime at most.
func near(a, b txn.Timestamp) bool { return max(a-b, b-a) <= lagTime }

// Period is the time between two commit times.
type Period struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
}

func (p Period) String() string {
	return fmt.Sprintf("from %s to %s", p.From.Format(timeFormat), p.To.Format(timeFormat))
}

// Times are the periods that can be restored, ends included, in ascending order.
type Times []Period

// Last returns the last period, or the zero one.
func (t Times) Last() Period {
	if len(t) == 0 {
		return Period{}
	}
	return t[len(t)-1]
}

// Gaps returns what lies between the periods.
func (t Times) Gaps() []Period {
	gaps := []Period{}
	for i := 1; i < len(t); i++ {
		gaps = append(gaps, Period{t[i-1].To, t[i].From})
	}
	return gaps
}

func (t Times) String() string {
	if len(t) == 0 {
		return "no time"
	}
	var all []string
	for _, p := range t {
		all = append(all, p.String())
	}
	return "all times " + strings.Join(all, ", and ")
}

// hint says what to do after a restore has failed.
func (t Times) hint() string {
	if len(t) == 0 {
		return "Hint: it has no time that can be restored; add the backups of other nodes, or repeat the backups"
	}
	return fmt.Sprintf("Hint: add the backups of other nodes, or choose another time with --at; it has %v", t)
}

// end returns the last time, or 0.
func (t Times) end() txn.Timestamp {
	if len(t) == 0 {
		return 0
	}
	return txn.Timestamp(t.Last().To.UnixNano())
}

// nearEnd reports whether neither a gap nor a long time follows a time.
func (t Times) nearEnd(at txn.Timestamp) bool {
	return !timeOf(at).Before(t.Last().From) && t.end()-at <= lagTime
}

// Times returns the times that the archive can restore.
func (a *Archive) Times() Times { return a.times(true, nil) }

// End returns the time that a restore is expected to reach. That is the end of [Archive.Times],
// unless the logs go on for long.
func (a *Archive) End() time.Time {
	logged, reported := a.times(false, nil), a.Times().end()
	if logged.nearEnd(reported) {
		return timeOf(reported)
	}
	return logged.Last().To
}

// times returns the times at which all slots but the excused ones have an owner. It decides that as
// a restore does. certain is that of [run.covered].
func (a *Archive) times(certain bool, excused slots.Set) Times {
	pieces := make([][]piece, len(a.replicas))
	var borders []txn.Timestamp // at which something changes
	for id, replicas := range a.replicas {
		pieces[id] = covered(replicas, certain)
		for _, p := range pieces[id] {
			borders = append(borders, p.From, p.To+1)
		}
	}
	slices.Sort(borders)
	borders = slices.Compact(borders)
	var whole []piece
	for i := 1; i < len(borders); i++ {
		from, to := borders[i-1], borders[i]-1
		switch _, orphans := assign(a.claimsAt(pieces, from)); {
		case len(orphans.Minus(excused)) > 0:
		case len(whole) > 0 && whole[len(whole)-1].To == from-1:
			whole[len(whole)-1].To = to
		default:
			whole = append(whole, piece{From: from, To: to})
		}
	}
	times := Times{}
	if len(whole) > 0 {
		for _, p := range clip(whole, a.earliest(), a.limit(whole[len(whole)-1].To)) {
			times = append(times, Period{timeOf(p.From), timeOf(p.To)})
		}
	}
	return times
}

// covered returns the pieces that the journals of a shard have, without what power losses have
// taken.
func covered(replicas []*replica, certain bool) (pieces []piece) {
	for _, r := range replicas {
		starts := r.starts
		if certain {
			starts = slices.DeleteFunc(slices.Clone(starts), r.unloadable)
		}
		for _, run := range r.Runs {
			if !certain || !r.unusable(run) {
				pieces = append(pieces, run.covered(starts, certain)...)
			}
		}
	}
	for g, l := range lossesOf(replicas) {
		for i := range pieces {
			if p := &pieces[i]; p.Generation < g {
				p.To = min(p.To, l.from-1)
			}
		}
	}
	return clip(pieces, 0, twopc.Never)
}

func (a *Archive) claimsAt(pieces [][]piece, at txn.Timestamp) []*claim {
	claims := make([]*claim, len(pieces))
	for id, all := range pieces {
		if i := slices.IndexFunc(all, func(p piece) bool { return p.From <= at && at <= p.To }); i >= 0 {
			claims[id] = all[i].Holding.claim()
		} else {
			claims[id] = a.claimWithoutLog(topology.ID(id), at)
		}
	}
	return claims
}

// claimWithoutLog returns the claim of a shard whose backup lacks a time.
func (a *Archive) claimWithoutLog(id topology.ID, at txn.Timestamp) *claim {
	if a.info.gone(id, at) {
		return &claim{Entry: slots.Entry{Shard: wire.ShardID(id), Removed: true}}
	}
	return nil
}

// Behind returns the shards whose backups lack what follows a time, if others go on for long.
func (a *Archive) Behind(end time.Time) (ids []topology.ID) {
	at := txn.Timestamp(end.UnixNano()) + lagTime
	if lastEnd(slices.Concat(a.replicas...)) < at {
		return nil
	}
	for id := range topology.ID(len(a.replicas)) {
		has := slices.ContainsFunc(covered(a.replicas[id], false), func(p piece) bool { return p.From <= at && at <= p.To })
		if !has && !a.info.vacantAt(id, at) {
			ids = append(ids, id)
		}
	}
	return ids
}

// confirmed reports whether the logs of all shards end with a timestamp, as they do if the cluster
// has served during the backup.
func (a *Archive) confirmed() bool {
	for id, replicas := range a.replicas {
		if len(replicas) == 0 || a.info.vacant(topology.ID(id)) {
			continue
		}
		if r := longest(replicas).last(); !near(r.Wall, r.Timestamp) {
			return false
		}
	}
	return true
}
