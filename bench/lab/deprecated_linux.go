package lab

import (
	"github.com/anodekv/anode/bench/lab/netns"
)

// Earlier names of types.
//
// Deprecated: Use the names on the right.
type (
	Config       = netns.Config
	Count        = netns.Count
	Fault        = netns.Fault
	Faults       = netns.Faults
	KernelObject = netns.KernelObject
	Lab          = netns.Lab
	Node         = netns.Node
	Process      = netns.Process
	Row          = netns.Row
	Spec         = netns.Spec
	Way          = netns.Way
)

// Earlier names of constants.
//
// Deprecated: Use the names on the right.
const (
	From       = netns.From
	To         = netns.To
	LeastShare = netns.LeastShare
	All        = netns.All
	Clients    = netns.Clients
	NoFrame    = netns.NoFrame
)

// Earlier names of variables and functions.
//
// Deprecated: Use the names on the right.
var (
	ErrPrivileges = netns.ErrPrivileges
	ErrConfig     = netns.ErrConfig
	ErrExists     = netns.ErrExists
	ErrNone       = netns.ErrNone
	ErrRuns       = netns.ErrRuns
	ErrStopped    = netns.ErrStopped
	ErrTool       = netns.ErrTool
	ErrLimits     = netns.ErrLimits
	Build         = netns.Build
	Down          = netns.Down
	Isolate       = netns.Isolate
	Sweep         = netns.Sweep
	HeldBy        = netns.HeldBy
	Leftovers     = netns.Leftovers
	Open          = netns.Open
	Up            = netns.Up
	Measure       = netns.Measure
)
