package command

import (
	"context"
	"math"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/redis/internal/encoding"
)

const (
	// One count reads up to surveyKeys keys or surveyBytes of each database. Of a large database it
	// reads the part 1/surveyParts, if that has at most surveyKeyBytes for each key.
	surveyKeys     = 10_000
	surveyBytes    = 4 << 20
	surveyParts    = 20
	surveyKeyBytes = 128
	// Counts are free up to surveyKeys and freeBytes. Beyond that, the pause before the next count
	// keeps the load at 100,000 counted keys and 1 MB of read data a second.
	freeBytes = 1 << 20
	keyPause  = 10 * time.Microsecond
	bytePause = time.Microsecond
)

// Keyspace is the result of a count.
type Keyspace struct {
	Databases [encoding.Databases]KeyCount
	// Pause is how long the count should serve before the next one, given its cost.
	Pause time.Duration
}

// KeyCount describes the keys of a database.
type KeyCount struct {
	Keys, Expiring int64
	// MeanTTL is the mean time to live of the expiring keys, in milliseconds.
	MeanTTL int64
	// Estimated means that only Keys is exact.
	Estimated bool
}

// Census counts the keys of all databases.
//
// Shards count keys quickly, but show an expiry only together with the value. So each count reads
// a bounded part of a database, and the next one goes on from there. Unless one part is the whole
// database, the share of expiring keys comes from the last complete pass, or from the first one as
// far as it has got.
type Census struct {
	surveys [encoding.Databases]survey
}

type survey struct {
	keys       int64  // of the last count
	next       string // where the pass goes on, or ""
	pass, last sample
}

type sample struct {
	keys, expiring int64
	millis         float64 // the sum of the times to live
}

// Take counts the keys. It needs all shards, and is not safe for concurrent use.
func (c *Census) Take(ctx context.Context, s *Store) (result Keyspace, err error) {
	snapshot, err := extra.Of(s.db).BriefSnapshot(ctx)
	if err != nil {
		return Keyspace{}, err
	}
	var surveys [encoding.Databases]survey
	var keys, bytes int64
	for db := encoding.DB(0); db < encoding.Databases; {
		v := c.surveys[db]
		read, whole, err := v.advance(ctx, snapshot, db)
		if v.keys = v.last.keys; err == nil && !whole {
			if v.keys, err = s.countDatabase(ctx, db); err == nil { // it can take longer than the snapshot lasts
				snapshot, err = extra.Of(s.db).BriefSnapshot(ctx)
			}
		}
		if err != nil {
			return Keyspace{}, err
		}
		surveys[db], result.Databases[db] = v, v.estimate(whole)
		keys, bytes = keys+v.keys, bytes+read
		if db, err = nextInUse(ctx, snapshot, db); err != nil {
			return Keyspace{}, err
		}
	}
	c.surveys = surveys
	result.Pause = max(0, time.Duration(keys-surveyKeys)*keyPause, time.Duration(bytes-freeBytes)*bytePause)
	return result, nil
}

// nextInUse returns the first database after db that has keys, or the number of databases.
func nextInUse(ctx context.Context, snapshot *client.Snapshot, db encoding.DB) (encoding.DB, error) {
	for pair, err := range snapshot.Scan(ctx, client.ScanOptions{Start: encoding.Prefix(db + 1), End: encoding.Prefix(encoding.Databases), Limit: 1}) {
		if next := encoding.Database(pair.Key); err != nil || next > db {
			return next, err
		}
	}
	return encoding.Databases, nil
}

// advance reads the next part of a database. whole means that it was the only one.
func (v *survey) advance(ctx context.Context, snapshot *client.Snapshot, db encoding.DB) (bytes int64, whole bool, err error) {
	opts := client.ScanOptions{Start: max(v.next, encoding.Escaped)}
	if db != 0 {
		opts = client.ScanOptions{Start: v.next, Prefix: encoding.Prefix(db)}
	}
	left := max(surveyKeys, v.keys/surveyParts)
	room := max(surveyBytes, left*surveyKeyBytes)
	for pair, err := range snapshot.Scan(ctx, opts) {
		if err != nil || left == 0 || bytes >= room {
			v.next = pair.Key
			return bytes, false, err
		}
		left, bytes = left-1, bytes+int64(len(pair.Key)+len(pair.Value))
		if v.pass.keys++; !pair.Expires.IsZero() {
			v.pass.expiring++
			v.pass.millis += float64(max(pair.Expires.Sub(snapshot.Time()).Milliseconds(), 0))
		}
	}
	whole = v.next == ""
	v.next, v.pass, v.last = "", sample{}, v.pass
	return bytes, whole, nil
}

func (v *survey) estimate(whole bool) KeyCount {
	count, from := KeyCount{Keys: v.keys, Estimated: !whole}, v.last
	if v.pass.keys > from.keys {
		from = v.pass
	}
	if from.expiring > 0 {
		count.Expiring = int64(math.Round(float64(v.keys) * float64(from.expiring) / float64(from.keys)))
		count.MeanTTL = int64(from.millis / float64(from.expiring))
	}
	return count
}

// countDatabase counts the keys of a database at one instant.
func (s *Store) countDatabase(ctx context.Context, db encoding.DB) (int64, error) {
	if db == 0 {
		return extra.Of(s.db).CountFrom(ctx, encoding.Escaped)
	}
	return s.db.Count(ctx, encoding.Prefix(db))
}

// countLookups counts the keys that a command has found and missed, if it only reads, and if they
// are the first that it reads. Later ones are elements, or the same keys again.
func (c *call) countLookups(keys int, hits int64) {
	if !c.countsLookups {
		return
	}
	c.countsLookups = false
	if hits > 0 {
		c.store.Hits.Add(hits)
	}
	if misses := int64(keys) - hits; misses > 0 {
		c.store.Misses.Add(misses)
	}
}
