package sim

import "slices"

// Mode is a kind of run. The zero Mode is the mode of [Run].
type Mode struct {
	// Swarm, Loss and Power select the runs of [RunSwarm], [RunLoss] and [RunPowerLoss]. At most
	// one of them is set.
	Swarm, Loss, Power bool
	// Changes lets machines come and go during the run.
	Changes bool
	// Access encrypts frames, and lets an operator change the permissions of the clients.
	Access bool
	// Moves lets an operator add and remove shards, so that slots move between them.
	Moves bool
	// Lasting gives one host one fault, or some callers of one client a trouble, and judges the
	// service meanwhile. It excludes all others.
	Lasting bool
}

// Run runs one seed. Runs with a loss, power losses or a lasting fault ignore the cut.
func (m Mode) Run(seed int64, cut Cut) (Report, error) {
	if m.Power {
		return runPowerLoss(seed, func(p *Plan) {
			p.drawZones(seed)
			p.drawReaders(seed)
			m.plan(seed, p)
		}, (*powerLoss).outages)
	}
	return guarded(seed, func() (Report, error) {
		if m.Lasting {
			return runLasting(seed)
		}
		if m.Loss {
			return m.newLoss(seed).run()
		}
		return m.newSimulation(seed, cut).run()
	})
}

func (m Mode) newSimulation(seed int64, cut Cut) *simulation {
	return newPlanned(seed, m.Swarm, cut, func(p *Plan) {
		p.drawClocks(seed)
		p.drawNarrow(seed)
		p.drawZones(seed)
		p.drawReaders(seed)
		m.plan(seed, p)
		cut.plan(p)
	})
}

func (m Mode) plan(seed int64, p *Plan) {
	p.drawSettings(seed, m)
	if m.Access {
		p.drawAccess(seed)
	}
	if m.Changes {
		p.drawChanges(seed, m)
	}
	if m.Moves {
		p.drawMoves(seed, m)
	}
	p.drawSpace(seed)
}

// Situations lists the situations that the runs must reach.
func (m Mode) Situations() []Situation {
	if m.Lasting {
		return append(lastingSituations(), readSituations(m)...)
	}
	return slices.Concat(m.ownSituations(), zoneSituations(), readSituations(m))
}

func (m Mode) ownSituations() []Situation {
	switch {
	case m.Moves:
		return moveSituations(m)
	case m.Access:
		return accessSituations(m)
	case m.Changes:
		return changeSituations(m)
	case m.Power:
		return PowerSituations()
	}
	return Situations(m.Loss)
}
