package torture

import (
	"math/rand/v2"
	"time"
)

// These faults occur only with [Plan.Lasting].
const (
	cutClients  Kind = "cut clients"
	cutPeer     Kind = "cut peer"
	slowDisk    Kind = "slow disk"
	hangingDisk Kind = "hanging disk"
)

// LastingKinds lists the faults of a plan with [Plan.Lasting].
func LastingKinds() []Kind {
	return []Kind{Loss, cutClients, Slow, Late, hangingDisk, Starve, cutPeer, Flap, slowDisk}
}

// Service is what a cluster has served during a lasting fault, in puts a second.
type Service struct {
	Kind Kind `json:"kind"`
	// Offered is a third of the peak rate. Leading was served from 4 s after the fault at a leader,
	// and Following when that node led nothing.
	Offered   float64 `json:"offered"`
	Leading   float64 `json:"leading"`
	Following float64 `json:"following"`
	// Replaced says that the node led nothing when Leading had been measured.
	Replaced bool `json:"replaced"`
}

// lastingRound has one fault. The rounds take the kinds in turn.
func (p *Plan) lastingRound(r *rand.Rand, number int) Round {
	kinds := p.Only
	if len(kinds) == 0 {
		kinds = LastingKinds()
	}
	kinds = kinds[(p.Seed+uint64(number)-1)%uint64(len(kinds)):][:1]
	fault := p.drawFault(r, kinds, 0)
	fault.Victim.Role = Leader
	return Round{Number: number, Length: roundLength, Workers: 4, Pause: 20 * time.Millisecond, Mix: drawMix(r), Kinds: kinds, Faults: []Fault{fault}}
}
