package hostile

// Earlier names of variables and functions.
//
// Deprecated: Use the names on the right.
var (
	Probe = ReadIndexProbe
	Sign  = ReadIndexReply
)
