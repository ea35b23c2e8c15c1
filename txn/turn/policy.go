package turn

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/coordinator/times"
)

const (
	// optimisticRetries is how often a small transaction tries again without a turn. That is cheap,
	// and most conflicts are accidents.
	optimisticRetries = 1
	// A turn lasts lengthFactor times as long as the longest attempt, and a margin more.
	lengthFactor = 2
)

// Attempt describes one call of a transaction's function that has met a conflict.
type Attempt struct {
	Wrote bool
	// MayWrite: the conflict has stopped a function that may write, before it has shown its keys.
	// If that happens in its turn, too, it runs to its end at a timestamp.
	MayWrite bool
	// Small: it has at most [txn.MaxQueuedKeys] keys. If it has scanned, it has read one page of
	// each shard, and written nothing.
	Small bool
	// Took does not include the wait for its turn.
	Took wire.Duration
}

// Step says how a transaction makes its next attempt.
type Step uint8

// Each further step for writers, and for readers, costs the other transactions more.
const (
	// Retry runs without a turn.
	Retry Step = iota
	// Take runs in a turn at the keys of the last attempt.
	Take
	// Insist also extends that turn before each read of other keys. So only an older transaction
	// can make the attempt fail.
	Insist
	// Hold locks the keys of the last attempt for an instant, and reads at that timestamp.
	Hold
	// HoldPrefix does so with all keys that begin like those, and HoldAll with all keys.
	HoldPrefix
	HoldAll
)

// Policy decides what one transaction does after its conflicts. The zero Policy is ready to use.
type Policy struct {
	step    Step
	lost    int
	wrote   bool
	longest wire.Duration
}

// Lost returns the step after an attempt has failed.
func (p *Policy) Lost(run Attempt) Step {
	p.lost++
	p.wrote, p.longest = p.wrote || run.Wrote, max(p.longest, run.Took)
	switch {
	case run.Small && p.lost <= optimisticRetries:
	case run.MayWrite && p.step < Insist && run.Took <= MaxLength:
		p.step = Insist
	case !p.wrote:
		p.step = min(max(p.step+1, Hold), HoldAll)
	case run.Took > MaxLength && p.step == Insist:
		return Retry // a turn would delay the others in vain
	case p.step == Take, p.step == Insist:
		p.step = Insist
	default:
		p.step = Take
	}
	return p.step
}

// Length returns for how long the next attempt may keep its turn.
func (p *Policy) Length() wire.Duration {
	return min(lengthFactor*p.longest+times.TurnMargin, MaxLength)
}
