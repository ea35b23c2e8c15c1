package fitness

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/codec"
)

// Cause is the largest part of a delay. The numbers are part of the protocol.
type Cause uint8

const (
	// None is the cause of a member that is well.
	None Cause = iota
	// Distance is a round trip that was never much shorter. It is no fault.
	Distance
	// Latency is a round trip that has grown.
	Latency
	// Loss is that of datagrams.
	Loss
	// Processor means that the process does not run when it has work.
	Processor
	// Disk means that writes stay unsynced for long.
	Disk
	// Clients means that most clients reach the followers, and not the leader.
	Clients
	causes
)

func (c Cause) String() string {
	if c >= causes {
		return "unknown"
	}
	return [causes]string{"none", "distance", "latency", "loss", "processor", "disk", "clients"}[c]
}

// Report is what a member tells its leader about itself.
type Report struct {
	// Least and Most bound its delay. Least leaves out the worst moments, and all that load can
	// explain. Most includes both, and is 0 unless the member has probed for a whole window.
	Least, Most wire.Duration
	// Cause is the largest part of Least.
	Cause Cause
	// Resigned is why the member has transferred the leadership lately.
	Resigned Cause
	// Complaints counts the clients that get no answer from the leader.
	Complaints uint16
	Load       Load
}

// Fields codes a report.
func (r *Report) Fields(c codec.Coder) []byte {
	c.Struct(6)
	codec.Int(&c, &r.Least)
	codec.Int(&c, &r.Most)
	codec.Uint(&c, &r.Cause)
	codec.Uint(&c, &r.Resigned)
	codec.Uint(&c, &r.Complaints)
	c.Nested(r.Load.fields)
	return c.End()
}

// Set has a bit for each member.
type Set uint16

// Has reports whether a member is in the set.
func (s Set) Has(r wire.ReplicaID) bool { return s&(1<<r) != 0 }

// Findings is what a leader tells its followers.
type Findings struct {
	// Survey asks them to probe.
	Survey bool
	// Degraded members have a much longer delay than the others, Resigned ones have transferred the
	// leadership lately, and Unheard ones have not answered for a window.
	Degraded, Resigned, Unheard Set
}

// Fields codes the findings.
func (f *Findings) Fields(c codec.Coder) []byte {
	c.Struct(4)
	c.Bool(&f.Survey)
	codec.Uint(&c, &f.Degraded)
	codec.Uint(&c, &f.Resigned)
	codec.Uint(&c, &f.Unheard)
	return c.End()
}

// Verdict describes a degraded member for operators. It is zero for any other.
type Verdict struct {
	Cause Cause
	// Link means that only its link to the leader is bad.
	Link bool
	// Delay is 0 for a member that has transferred the leadership, and has not been found degraded
	// as a follower.
	Delay wire.Duration
	Since wire.Time
}
