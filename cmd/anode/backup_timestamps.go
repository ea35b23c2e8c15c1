package main

import (
	"time"

	"github.com/anodekv/anode/cmd/anode/internal/backup"
)

// A time can be restored only when the logs of all shards have passed it, because nobody knows
// otherwise whether an idle shard has changed. So a backup that follows a node writes timestamps,
// each an entry in every shard. They cost the backup two blocks for each shard.
const (
	// timestampEvery is the pause between timestamps while writes wait for them.
	timestampEvery = 3 * time.Second
	// idleTimestampEvery is the pause while the backup has all writes. Such a timestamp only shows
	// that the backup works.
	idleTimestampEvery = 2 * time.Minute
)

// timestamps decides when a backup writes the next timestamp.
type timestamps struct {
	// last is the latest timestamp, and began is when this host has asked for it.
	last, began time.Time
	// shown is the one before. A log shows only by later entries that it has passed a timestamp.
	shown time.Time
	// idle means that no write of the node's shards waits for a timestamp.
	idle bool
}

func (t *timestamps) add(timestamp, began time.Time) {
	t.shown, t.last, t.began = t.last, timestamp, began
}

// cover reports whether the timestamps make all writes of the node's shards restorable. The backups
// of other nodes see to the other shards.
func (t *timestamps) cover(report *backup.Report) bool {
	return !t.shown.IsZero() && !t.shown.Before(report.Changed) && !report.Saved.Before(t.shown)
}

func (t *timestamps) due(now time.Time) bool {
	return !t.idle || now.Sub(t.began) >= idleTimestampEvery
}

// progress notices that a time stands still although it should advance.
type progress struct {
	// at is the last value. since is when it had last changed, or had been at its goal.
	at, since time.Time
}

// stalled reports whether the time has stayed before its goal, and the same, for long.
func (p *progress) stalled(at, goal, now time.Time) bool {
	if p.since.IsZero() || !at.Equal(p.at) || !at.Before(goal) {
		p.at, p.since = at, now
	}
	return now.Sub(p.since) > silence
}
