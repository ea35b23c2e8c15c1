package paxos

// A snapshot that its receiver rejects is damaged at one of the two ends. The receiver pauses, for
// longer each time, and a learner turns to another member. A member must copy from its leader. It
// gets another source because a source verifies what it sends, and steps aside if that is damaged.

// maxRejectionShift bounds the pause to 64 election timeouts.
const maxRejectionShift = 6

// rejections are the snapshots that a replica has rejected since the last good one.
type rejections struct {
	count int
	until Time   // the end of the pause
	from  string // the source of the last one
}

func (r *rejections) add(now Time, from string, t *Timing) {
	*r = rejections{r.count + 1, now.Add(t.Election << min(r.count, maxRejectionShift)), from}
}

func (r *rejections) pauses(now Time) bool { return now < r.until }

// distrusts reports whether the last snapshot came from a node, and was rejected.
func (r *receiver) distrusts(node string) bool { return r.rejected.from == node }
