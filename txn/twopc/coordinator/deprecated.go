package coordinator

import "github.com/anodekv/anode/internal/paxos/feature"

// Earlier names of feature levels. The table of the levels is in docs/upgrading.md.
//
// Deprecated: They are not part of the interface. Code in this module uses the names on the right.
const (
	FirstLevel  = feature.First
	ExpiryLevel = feature.Expiry
	LargeLevel  = feature.Large
)
