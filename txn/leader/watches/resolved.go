package watches

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
)

// resolver finds the resolved timestamps of selections. It remembers them until the next op, so
// that many watches of the same keys look at their locks once.
type resolver struct {
	op       wire.Op
	all      participant.Resolution
	byPrefix map[prefix]participant.Resolution // only those that a lock holds back
}

type prefix struct {
	text     string
	reserved bool
}

func (r *resolver) resolve(locks participant.Locks, s *txn.Selection) participant.Resolution {
	if s.Exact {
		return locks.ResolveIn(s)
	}
	if op := locks.Applied(); r.op != op {
		*r = resolver{op: op, all: locks.Resolve()}
	}
	if r.all.Locked == nil || s.Covers(r.all.Locked) {
		return r.all
	}
	found, known := r.byPrefix[prefix{string(s.Prefix), s.Reserved}]
	if known {
		return found
	}
	if found = locks.ResolveIn(s); found.Locked != nil {
		if r.byPrefix == nil {
			r.byPrefix = map[prefix]participant.Resolution{}
		}
		r.byPrefix[prefix{string(s.Prefix), s.Reserved}] = found
	}
	return found
}
