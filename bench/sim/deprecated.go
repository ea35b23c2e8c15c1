// Package sim has the earlier names of package bench/lab/sim.
//
// Deprecated: Use github.com/anodekv/anode/bench/lab/sim.
package sim

import (
	"github.com/anodekv/anode/bench/lab/sim"
)

// Earlier names of types.
//
// Deprecated: Use the names on the right.
type (
	Cut        = sim.Cut
	KernelPlan = sim.KernelPlan
	Plan       = sim.Plan
	Report     = sim.Report
	Shrunk     = sim.Shrunk
	Situation  = sim.Situation
)

// Earlier names of variables and functions.
//
// Deprecated: Use the names on the right.
var (
	FaultKinds = sim.FaultKinds
	Run        = sim.Run
	RunCut     = sim.RunCut
	RunLoss    = sim.RunLoss
	RunSwarm   = sim.RunSwarm
	Shrink     = sim.Shrink
	Situations = sim.Situations
)
