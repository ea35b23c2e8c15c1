package overview

import (
	"fmt"
	"time"

	"github.com/anodekv/anode/shard/status"
	"github.com/anodekv/anode/txn/leader"
)

// sameReport is less than the time between two reports of a node, and more than the error of that
// time.
const sameReport = 100 * time.Millisecond

// Traffic is the traffic of a shard between two reports of its leader.
type Traffic struct {
	// Reads and Writes are calls in a second, see [status.Traffic].
	Reads  float64 `json:"reads_per_s"`
	Writes float64 `json:"writes_per_s"`
	// The times are from the arrival at the leader to the answer, in microseconds. 99 % of the
	// requests took at most that long.
	ReadP99  int64 `json:"read_p99_us"`
	WriteP99 int64 `json:"write_p99_us"`
	// Conflicts are transactions in a second that were voted down.
	Conflicts float64 `json:"conflicts_per_s"`
	Contended []Key   `json:"contended"`
}

// Key is a key for which transactions have conflicted or waited lately.
type Key struct {
	Key       string `json:"key"`
	PerMinute uint64 `json:"per_minute"`
}

// Rates computes the traffic of each shard that had the same leader in an earlier view. elapsed is
// the time between the views.
func (c *Cluster) Rates(before *Cluster, elapsed time.Duration) {
	for i := range c.Shards {
		s := &c.Shards[i]
		was := before.Shard(s.Shard)
		if !s.leaderReports() || !was.leaderReports() || was.Leader != s.Leader {
			continue
		}
		// The reports were made some time before the views.
		now, then := c.Node(s.Leader).report, before.Node(s.Leader).report
		took := elapsed - time.Duration(now.Age) + time.Duration(then.Age)
		if took < sameReport {
			s.Traffic = was.Traffic
			continue
		}
		s.Traffic = traffic(&s.leading.Traffic, &was.leading.Traffic, took)
	}
}

func (s *Shard) leaderReports() bool { return s.leading != nil && s.leading.Serving }

func traffic(now, before *status.Traffic, took time.Duration) *Traffic {
	t := &Traffic{Contended: []Key{}}
	perSecond := func(n uint64) float64 { return float64(n) / took.Seconds() }
	reads, writes := since(now.Reads, before.Reads), since(now.Writes, before.Writes)
	t.Reads, t.Writes = perSecond(sum(reads)), perSecond(sum(writes))
	t.ReadP99, t.WriteP99 = p99(reads), p99(writes)
	if now.Conflicts >= before.Conflicts {
		t.Conflicts = perSecond(now.Conflicts - before.Conflicts)
	}
	for _, k := range now.Contended {
		t.Contended = append(t.Contended, Key{string(k.Key), k.PerMinute})
	}
	return t
}

// since returns what was counted since an earlier report. If the leader has restarted, that is
// everything.
func since(now, before []uint64) []uint64 {
	out := append([]uint64(nil), now...)
	for i, n := range before {
		if i >= len(now) || n > now[i] {
			return now
		}
		out[i] -= n
	}
	return out
}

func sum(all []uint64) (n uint64) {
	for _, one := range all {
		n += one
	}
	return n
}

// p99 returns the upper bound of the bucket that has the 99th percentile, in microseconds. It is -1
// for the last bucket, which has no bound.
func p99(buckets []uint64) int64 {
	rest := sum(buckets) / 100 // may take longer
	for i := len(buckets) - 1; i >= 0; i-- {
		if buckets[i] > rest {
			if bound, ok := leader.BucketBound(i); ok {
				return time.Duration(bound).Microseconds()
			}
			return -1
		}
		rest -= buckets[i]
	}
	return 0
}

// latency formats a time in microseconds.
func latency(us int64) string {
	switch {
	case us < 0:
		return ">2 s"
	case us == 0:
		return "-"
	case us < 1000:
		return fmt.Sprintf("%d us", us)
	case us < 10_000:
		return fmt.Sprintf("%.1f ms", float64(us)/1000)
	}
	return fmt.Sprintf("%d ms", us/1000)
}
