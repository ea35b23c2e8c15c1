package health

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/txn/leader"
	"github.com/anodekv/anode/txn/topology"
)

// repeatEvery is the shortest time between two log lines about one problem, and repeatMax the
// longest while it lasts.
const repeatEvery, repeatMax = time.Minute, time.Hour

// Log logs what an operator may want to know later: changes of leader, problems and their end,
// recoveries.
type Log struct {
	log *slog.Logger
	// open are the problems that were there at the last look.
	open map[subject]*openProblem
	// repeat says when the log may repeat a problem. It also has problems that have ended.
	repeat map[subject]*repetition
	last   map[topology.ID]lastState
}

// openProblem is a problem, and whether it was logged.
type openProblem struct {
	admin.Problem
	logged bool
}

// repetition spaces the log lines about one problem: after a minute, two, four, up to an hour.
type repetition struct {
	next  time.Time
	pause time.Duration
}

// lastState is the state of a replica at the last check.
type lastState struct {
	leader    wire.ReplicaID
	view      wire.View
	led       bool
	recovered wire.Duration
	rollback  leader.RollbackState
}

// NewLog returns a log that knows no earlier state.
func NewLog(log *slog.Logger) *Log {
	return &Log{log: log, open: map[subject]*openProblem{}, repeat: map[subject]*repetition{}, last: map[topology.ID]lastState{}}
}

// Changes logs what has changed since the last call. problems are those of the node.
func (w *Log) Changes(now time.Time, n *Node, problems []admin.Problem) {
	w.logLeaders(n.Replicas)
	w.logProblems(now, problems, n.Replicas)
}

// lines collects what is to be logged. What several shards have in common becomes one line.
type lines []*line

type line struct {
	key    string // the text and the attributes
	level  slog.Level
	text   string
	attrs  []slog.Attr
	shards []string
	since  time.Time // the earliest
	count  uint64    // of all
}

func (l *lines) add(level slog.Level, of *topology.ID, text string, attrs ...slog.Attr) *line {
	key := fmt.Sprint(text, attrs)
	i := slices.IndexFunc(*l, func(one *line) bool { return one.key == key })
	if i < 0 {
		i, *l = len(*l), append(*l, &line{key: key, level: level, text: text, attrs: attrs})
	}
	one := (*l)[i]
	if of != nil {
		one.shards = append(one.shards, fmt.Sprint(uint32(*of)))
	}
	return one
}

// problem adds a problem.
func (l *lines) problem(p *admin.Problem) {
	level := slog.LevelWarn
	if p.Severity == admin.Failure {
		level = slog.LevelError
	}
	one := l.add(level, p.Shard, p.Text, attrs(p)...)
	one.count += p.Count
	if !p.Since.IsZero() && (one.since.IsZero() || p.Since.Before(one.since)) {
		one.since = p.Since
	}
}

func (l *lines) write(log *slog.Logger) {
	for _, one := range *l {
		attrs := one.attrs
		if len(one.shards) > 0 {
			attrs = append([]slog.Attr{slog.String("shard", strings.Join(one.shards, ","))}, attrs...)
		}
		if !one.since.IsZero() {
			attrs = append(attrs, slog.Time("since", one.since))
		}
		if one.count > 0 {
			attrs = append(attrs, slog.Uint64("count", one.count))
		}
		log.LogAttrs(context.Background(), one.level, one.text, attrs...)
	}
}

// logLeaders logs changes of leader, and the ends of recoveries.
func (w *Log) logLeaders(replicas []Replica) {
	var out lines
	for i := range replicas {
		s := &replicas[i]
		if s.Err != nil {
			continue
		}
		before, known := w.last[s.Group]
		seen := &s.Presence
		now := lastState{leader: seen.Leader, view: s.LastNormal, led: seen.Led, recovered: seen.Recovered, rollback: s.Rollback}
		if known {
			out.rollback(&s.Group, &before.rollback, &now.rollback)
		}
		if !now.led {
			now.leader, now.view, now.led = before.leader, before.view, before.led
		} else if !before.led || now.view != before.view {
			out.add(slog.LevelInfo, &s.Group, "new leader", slog.String("leader", s.Members[now.leader]))
		}
		if now.recovered != before.recovered && now.recovered > 0 {
			out.add(slog.LevelInfo, &s.Group, "recovery complete: the replica takes part again", slog.Duration("took", time.Duration(now.recovered)),
				slog.Uint64("copied_bytes", seen.Copied+s.Snapshots.BytesIn))
		}
		w.last[s.Group] = now
	}
	out.write(w.log)
}

// rollback adds what a shard has rolled back since the last check.
func (l *lines) rollback(of *topology.ID, before, now *leader.RollbackState) {
	if n := now.Writes - before.Writes; now.Writes > before.Writes {
		l.add(slog.LevelWarn, of, "data loss: the newest writes were removed, because another shard had lost parts of their transactions in the power cut",
			slog.Uint64("writes", n), slog.Time("since", time.Unix(0, int64(now.Since)).UTC()))
	}
	if n := now.Split - before.Split; now.Split > before.Split {
		l.add(slog.LevelError, of, "data loss: transactions over several shards are incomplete: a part was lost, and the rest cannot be removed", slog.Uint64("transactions", n))
	}
}

// logProblems logs the problems that have begun or ended since the last check.
func (w *Log) logProblems(now time.Time, all []admin.Problem, replicas []Replica) {
	open := map[subject]*openProblem{}
	for _, p := range all {
		o := cmp.Or(w.open[subjectOf(&p)], &openProblem{})
		o.Problem = p
		open[subjectOf(&p)] = o
	}
	var ended []admin.Problem
	for about, o := range w.open {
		if open[about] != nil || !o.logged {
			continue
		}
		switch outcomeOf(&o.Problem, replicas) {
		case solved:
			if !replaced(about, all) {
				ended = append(ended, o.Problem)
			}
		case undecided:
			open[about] = o
		}
	}
	sortProblems(ended)
	var out lines
	for i := range ended {
		p := &ended[i]
		out.add(slog.LevelInfo, p.Shard, over(p), attrs(p)...)
	}
	w.open = open
	w.begun(now, all, &out)
	out.write(w.log)
}

// outcome says what became of a problem that is no longer reported.
type outcome uint8

const (
	solved outcome = iota
	// undecided: the replica cannot know yet. The log reports the end when it does.
	undecided
	// unknown: the replica no longer observes it, or the shard is lost.
	unknown
)

// outcomeOf returns what became of a problem. That a member is not reported as silent does not mean
// that it answers: a shard without a leader reports only that, and a follower does not ask other
// members.
func outcomeOf(p *admin.Problem, replicas []Replica) outcome {
	i := slices.IndexFunc(replicas, func(r Replica) bool { return p.Shard != nil && r.Group == *p.Shard })
	if i < 0 {
		return solved
	}
	r := &replicas[i]
	if p.Member != "" && len(r.Members) > 0 && !slices.Contains(r.Members, p.Member) {
		return unknown // it is no member any more
	}
	switch p.Cause {
	case admin.CauseNoQuorum, admin.CauseNoLeader:
	case admin.CauseSilent, admin.CauseRecovering, admin.CauseDegraded:
		if r.Err == nil && r.Presence.Led && !r.Role.Leads {
			return unknown // the new leader reports it
		}
	default:
		return solved
	}
	switch {
	case r.Err != nil:
		return undecided
	case r.Lost:
		return unknown
	case !r.Presence.Led:
		return undecided
	}
	return solved
}

// replaced reports whether a member has another problem instead. A silent member that now recovers
// does answer.
func replaced(about subject, all []admin.Problem) bool {
	return about.member != "" && slices.ContainsFunc(all, func(p admin.Problem) bool {
		other := subjectOf(&p)
		return other.shard == about.shard && other.member == about.member &&
			(about.cause != admin.CauseSilent || other.cause != admin.CauseRecovering)
	})
}

// begun adds the problems that were not logged yet, and repeats those that last. Each is logged at
// most once a minute.
func (w *Log) begun(now time.Time, all []admin.Problem, out *lines) {
	for i := range all {
		about := subjectOf(&all[i])
		p, r := w.open[about], w.repeat[about]
		if p.Severity == admin.Passing || p.Logged || r != nil && now.Before(r.next) {
			continue
		}
		if r == nil {
			r = &repetition{}
			w.repeat[about] = r
		}
		if p.logged {
			r.pause = min(2*r.pause, repeatMax)
		} else {
			r.pause, p.logged = repeatEvery, true
		}
		r.next = now.Add(r.pause)
		out.problem(&p.Problem)
	}
}

// attrs returns the attributes of a log line about the problem, except for the shard.
func attrs(p *admin.Problem) []slog.Attr {
	out := []slog.Attr{slog.String("cause", string(p.Cause))}
	if p.Member != "" {
		out = append(out, slog.String("member", p.Member))
	}
	return out
}

// over returns the log message for the end of the problem.
func over(p *admin.Problem) string {
	switch {
	case p.Resolved != "":
		return p.Resolved
	case p.Cause == admin.CauseSilent:
		return p.Member + " answers again"
	case p.Cause == admin.CauseRecovering:
		return p.Member + " has recovered and takes part again"
	case p.Cause == admin.CauseNoQuorum, p.Cause == admin.CauseNoLeader:
		return "the shard has a leader again"
	}
	return "this problem has ended"
}
