package bpf

// Rung is an earlier name.
//
// Deprecated: Use [AttachMode].
type Rung = AttachMode

// Earlier names of constants.
//
// Deprecated: Use the names on the right.
const (
	RungXDPNative  = NativeXDP
	RungTCX        = TCX
	RungXDPGeneric = GenericXDP
)
