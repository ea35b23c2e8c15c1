package health

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/anodekv/anode/shard/admin"
)

// subject identifies a problem. There is at most one problem of each subject at a time.
type subject struct {
	cause  admin.Cause
	shard  int64 // -1 for the whole node
	member string
}

// subjectOf returns the subject of a problem.
func subjectOf(p *admin.Problem) subject {
	s := subject{p.Cause, -1, p.Member}
	if p.Shard != nil {
		s.shard = int64(*p.Shard)
	}
	return s
}

// Reported are the problems that parts of a node have reported. Any goroutine may use it.
type Reported struct {
	mu       sync.Mutex
	reported map[subject]admin.Problem
}

// Add adds a problem, or changes all of it but the time at which it began.
func (b *Reported) Add(p admin.Problem) {
	about := subjectOf(&p)
	b.mu.Lock()
	defer b.mu.Unlock()
	if before, lasts := b.reported[about]; lasts {
		p.Since = before.Since
	}
	if p.Since.IsZero() {
		p.Since = time.Now()
	}
	if b.reported == nil {
		b.reported = map[subject]admin.Problem{}
	}
	b.reported[about] = p
}

// Remove ends the problem with the same cause, shard and member, if there is one.
func (b *Reported) Remove(p admin.Problem) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.reported, subjectOf(&p))
}

// Open returns the reported problems that have not ended.
func (b *Reported) Open() []admin.Problem {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Collect(maps.Values(b.reported))
}

// sortProblems sorts the worst problems first, and then keeps those of one shard together.
func sortProblems(all []admin.Problem) {
	rank := map[admin.Severity]int{admin.Failure: 0, admin.Passing: 1, admin.Warning: 2}
	slices.SortFunc(all, func(a, b admin.Problem) int {
		x, y := subjectOf(&a), subjectOf(&b)
		return cmp.Or(cmp.Compare(rank[a.Severity], rank[b.Severity]), cmp.Compare(x.shard, y.shard),
			cmp.Compare(x.cause, y.cause), cmp.Compare(x.member, y.member))
	})
}
