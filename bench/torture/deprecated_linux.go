package torture

import (
	"github.com/anodekv/anode/bench/history"
	"github.com/anodekv/anode/bench/lab/torture"
)

// Earlier names of types.
//
// Deprecated: Use the names on the right.
type (
	Config        = torture.Config
	Figures       = torture.Figures
	FiguresConfig = torture.FiguresConfig
	Kind          = torture.Kind
	Packets       = torture.Packets
	Plan          = torture.Plan
	Report        = torture.Report
	Role          = torture.Role
	Round         = torture.Round
	Spread        = torture.Spread
	Sums          = torture.Sums
	Victim        = torture.Victim
	Way           = torture.Way
	Strike        = torture.Fault
	Cluster       = history.Cluster
	Judgement     = history.Judgement
	LastRound     = history.LastRound
	LoadSpec      = history.LoadSpec
	Tally         = history.Tally
	Workload      = history.Workload
)

// Earlier names of constants.
//
// Deprecated: Use the names on the right.
const (
	Kill           = torture.Kill
	Stop           = torture.Stop
	Wipe           = torture.Wipe
	Roll           = torture.Roll
	Pause          = torture.Pause
	Slow           = torture.Slow
	Starve         = torture.Starve
	CutOff         = torture.CutOff
	CutOut         = torture.CutOut
	CutIn          = torture.CutIn
	Split          = torture.Split
	Flap           = torture.Flap
	Loss           = torture.Loss
	Corrupt        = torture.Corrupt
	Repeat         = torture.Repeat
	Late           = torture.Late
	Clock          = torture.Clock
	Drift          = torture.Drift
	Full           = torture.Full
	Offload        = torture.Offload
	Clients        = torture.Clients
	Leader         = torture.Leader
	Follower       = torture.Follower
	Any            = torture.Any
	KernelOn       = torture.KernelOn
	KernelOff      = torture.KernelOff
	KernelToggled  = torture.KernelToggled
	ClientsCommand = torture.ClientsCommand
)

// Earlier names of variables and functions.
//
// Deprecated: Use the names on the right.
var (
	DropDisks    = torture.DropDisks
	FigureParts  = torture.FigureParts
	Machine      = torture.Machine
	ServeClients = torture.ServeClients
	Version      = torture.Version
	Measure      = torture.Measure
	Kinds        = torture.Kinds
	Draw         = torture.Draw
	ReadReports  = torture.ReadReports
	Run          = torture.Run
	SumUp        = torture.SumUp
	Judge        = history.Judge
	ReadLast     = history.ReadLast
	Workloads    = history.Workloads
	ReadJournals = history.ReadDir
)
