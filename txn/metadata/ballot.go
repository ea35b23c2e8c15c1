package metadata

import "cmp"

// Ballot is the version of a plan. A command announces it to the nodes before it publishes the
// plan, so that two commands notice each other. Package remote has the protocol.
type Ballot struct{ Counter, ID uint64 }

// Ballot returns the version of the plan.
func (p *Plan) Ballot() Ballot { return Ballot{p.Counter, p.ID} }

// Max returns the higher of two ballots, in the order of [Metadata.AddPlan].
func (b Ballot) Max(o Ballot) Ballot {
	if cmp.Or(cmp.Compare(b.Counter, o.Counter), cmp.Compare(b.ID, o.ID)) < 0 {
		return o
	}
	return b
}
