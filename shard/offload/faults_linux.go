package offload

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/anodekv/anode/bpf"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/replica"
)

// fault is a test of an offload that a replica has failed.
type fault struct {
	from    *Replica
	offload replica.Offloads
	// unseen: the packets do not reach the programs. Otherwise what they send does not arrive.
	unseen bool
	why    string
}

// faults are the results of the tests of all replicas.
type faults struct {
	open []fault
	// passed is when any replica has last passed the test of an offload.
	passed map[replica.Offloads]time.Time
}

func (f *faults) describe(s *State) {
	for _, at := range f.open {
		s.Fault = cmp.Or(s.Fault, at.why)
		switch at.offload {
		case replica.OffloadAck:
			s.NoAck = cmp.Or(s.NoAck, at.why)
		case replica.OffloadBroadcast:
			s.NoBroadcast = cmp.Or(s.NoBroadcast, at.why)
		case replica.OffloadRead:
			s.NoRead = cmp.Or(s.NoRead, at.why)
		}
	}
}

// note records the result of a test. A fault without a reason ends an earlier one.
func (d *Device) note(result fault, passed bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f := &d.faults
	if passed {
		if f.passed == nil {
			f.passed = map[replica.Offloads]time.Time{}
		}
		f.passed[result.offload] = time.Now()
	}
	i := slices.IndexFunc(f.open, func(o fault) bool { return o.from == result.from && o.offload == result.offload })
	switch {
	case i < 0 && result.why == "", i >= 0 && f.open[i] == result:
		return
	case i < 0:
		f.open = append(f.open, result)
		wait.Wake(d.wake) // a route or a hardware address may have changed
	case result.why == "":
		f.open = slices.Delete(f.open, i, i+1)
	default:
		f.open[i] = result
	}
	if len(f.open) > 0 {
		d.state.LastFault = f.open[0].why
	}
	d.publish()
}

// forget ends the faults of a replica that has ended.
func (d *Device) forget(l *Replica) {
	for _, o := range []replica.Offloads{replica.OffloadAck, replica.OffloadBroadcast, replica.OffloadQuorum, replica.OffloadRead} {
		d.note(fault{from: l, offload: o}, false)
	}
}

// broken returns the faults of offloads that no replica has seen working since a time, and whether
// there are any faults. While an offload works for some members, the cause is not on this host.
func (d *Device) broken(since time.Time) (all []fault, faulty bool) {
	d.mu.Lock()
	open, passed := slices.Clone(d.faults.open), maps.Clone(d.faults.passed)
	d.mu.Unlock()
	faulty = len(open) > 0
	return slices.DeleteFunc(open, func(f fault) bool {
		arrive := passed[replica.OffloadAck].After(since) || passed[replica.OffloadQuorum].After(since)
		return passed[f.offload].After(since) || f.unseen && f.offload != replica.OffloadBroadcast && arrive
	}), faulty
}

// The methods that follow are those by which package replica tests the offloads.

// Epoch changes when the replica must arm the offload again.
func (l *Replica) Epoch() uint32 { return l.device.network.Load().epoch }

// Packets returns how many incoming packets the programs have seen for the replica, and how many
// outgoing ones they have copied.
func (l *Replica) Packets() (in, out uint64) {
	if l.slot == nil {
		return 0, 0
	}
	counts, _ := l.slot.Counters() // Describe reports the error
	for _, n := range slices.Concat(counts[:bpf.ReasonBroadcast], counts[bpf.ReasonReadHit:]) {
		in += n
	}
	return in, counts[bpf.ReasonBroadcast]
}

// PauseAcks lets the programs pass entries and proposals to user space, or ends that. They still
// answer read-index probes.
func (l *Replica) PauseAcks(paused bool) {
	l.paused = paused
	l.AckUntil(l.until)
}

// Passed ends a fault of an offload. tested is false if the replica no longer uses the offload, or
// has nobody to test it with.
func (l *Replica) Passed(offload replica.Offloads, tested bool) {
	l.device.note(fault{from: l, offload: offload}, tested)
}

// Failed reports that an offload does not work with a member. With unseen, the packets do not reach
// the programs. That is no fault if the member is known to use another interface.
func (l *Replica) Failed(offload replica.Offloads, member wire.ReplicaID, unseen bool) {
	n, peer := l.device.network.Load(), l.peers[member].Addr().Unmap()
	f := fault{from: l, offload: offload, unseen: unseen}
	switch {
	case unseen && n.elsewhere[peer]:
	case unseen && offload == replica.OffloadBroadcast:
		f.why = "broadcasts do not reach the programs: the process has sent tests, and they have copied none"
	case unseen && offload == replica.OffloadAck && len(l.refused) > 0:
		f.why = fmt.Sprintf("the programs on %s pass the tests of %v to the process, and count packets as %s", n.in.Name, peer, strings.Join(l.refused, ", "))
	case offload == replica.OffloadRead && unseen:
		f.why = fmt.Sprintf("the programs on %s do not answer test reads, although these reach the process", n.in.Name)
	case offload == replica.OffloadRead:
		f.why = "the answers of the programs to reads arrive at no follower, although other packets do"
	case unseen:
		f.why = fmt.Sprintf("packets of members do not reach the programs on %s, although they reach the process", n.in.Name)
	case offload == replica.OffloadBroadcast:
		f.why = fmt.Sprintf("the copies of broadcasts do not arrive at %v, although other packets do", peer)
	default:
		f.why = fmt.Sprintf("the replies of the programs do not arrive at %v, although other packets do", peer)
	}
	l.device.note(f, false)
}

// LosesGSOBatches reports that an offload fails the tests with GSO batches.
func (l *Replica) LosesGSOBatches(offload replica.Offloads, member wire.ReplicaID) {
	what := "the replies of the programs to trains"
	if offload == replica.OffloadBroadcast {
		what = "the copies of broadcast trains"
	}
	why := fmt.Sprintf("%s do not arrive at %v, although other packets do", what, l.peers[member].Addr().Unmap())
	l.device.note(fault{from: l, offload: offload, why: why}, false)
}

// PassedUp is called when a test for the programs has come to the process. It reports whether they
// have seen joined packets since the last such test.
func (l *Replica) PassedUp() (joined bool) {
	if l.slot == nil {
		return false
	}
	before := l.counted
	l.counted, _ = l.slot.Counters() // Describe reports the error
	l.refused = nil
	for r, n := range l.counted {
		switch name := bpf.Reason(r).String(); {
		case n <= before[r]:
		case name == "length":
			joined = true
		case strings.HasPrefix(name, "wrong_"), name == "unreadable", name == "unanswered":
			l.refused = append(l.refused, name)
		}
	}
	return joined
}
