package twopc

import "github.com/anodekv/anode/internal/paxos/feature"

// Finding is an earlier name.
//
// Deprecated: Use [InquiryReply].
type Finding = InquiryReply

// FindingBody is an earlier name.
//
// Deprecated: Use [InquiryReplyBody].
var FindingBody = InquiryReplyBody

// Earlier names of feature levels. The table of the levels is in docs/upgrading.md.
//
// Deprecated: They are not part of the interface. Code in this module uses the names on the right.
const (
	FirstLevel         = feature.First
	OperationsLevel    = feature.Operations
	ExpiryLevel        = feature.Expiry
	PartsLevel         = feature.Parts
	UsersLevel         = feature.Users
	LargeLevel         = feature.Large
	SlotsLevel         = feature.Slots
	SumsLevel          = feature.Sums
	UnfinishedLevel    = feature.Whole
	CounterExpiryLevel = feature.Whole
	TurnsLevel         = feature.Turns
)
