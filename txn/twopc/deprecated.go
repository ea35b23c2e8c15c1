package twopc

// Finding is an earlier name.
//
// Deprecated: Use [InquiryReply].
type Finding = InquiryReply

// FindingBody is an earlier name.
//
// Deprecated: Use [InquiryReplyBody].
var FindingBody = InquiryReplyBody
