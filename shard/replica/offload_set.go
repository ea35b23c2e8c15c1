package replica

import (
	"errors"
	"fmt"
	"strings"
)

// Offloads is a set of offloads: tasks that kernel programs do in place of user space.
type Offloads uint8

const (
	// OffloadAck stores and acknowledges entries for a follower, records proposals and confirms
	// reads. With [Sync] it only confirms reads.
	OffloadAck Offloads = 1 << iota
	// OffloadBroadcast copies one datagram of a leader to each follower.
	OffloadBroadcast
	// OffloadQuorum counts acknowledgements for a leader, and wakes it only when an op is chosen.
	OffloadQuorum
	// OffloadRead answers reads of one key for a leader, with answers that the leader has prepared.
	OffloadRead

	// NoOffloads is the empty set.
	NoOffloads Offloads = 0
	// AllOffloads has every offload.
	AllOffloads = OffloadAck | OffloadBroadcast | OffloadQuorum | OffloadRead
)

var (
	// ErrNoOffload is returned if the machine or the configuration allows no offloads.
	ErrNoOffload = errors.New("replica: offloads are not available")
	// ErrOffload is returned for an unknown name of an offload.
	ErrOffload = errors.New("no such offload")
)

var offloadNames = []struct {
	name string
	set  Offloads
}{
	{"ack", OffloadAck}, {"broadcast", OffloadBroadcast}, {"quorum", OffloadQuorum}, {"read", OffloadRead},
}

// Has reports whether all of these are in the set.
func (o Offloads) Has(these Offloads) bool { return o&these == these }

// String returns "all", "none", or names with commas between them.
func (o Offloads) String() string {
	var names []string
	for _, n := range offloadNames {
		if o.Has(n.set) {
			names = append(names, n.name)
		}
	}
	switch {
	case len(names) == 0:
		return "none"
	case o.Has(AllOffloads):
		return "all"
	}
	return strings.Join(names, ",")
}

// ParseOffloads reads a set: "all", "none", or names with commas between them. It fails with
// [ErrOffload].
func ParseOffloads(s string) (Offloads, error) {
	switch s {
	case "all":
		return AllOffloads, nil
	case "none":
		return NoOffloads, nil
	}
	var set Offloads
words:
	for _, word := range strings.Split(s, ",") {
		for _, n := range offloadNames {
			if strings.TrimSpace(word) == n.name {
				set |= n.set
				continue words
			}
		}
		return NoOffloads, fmt.Errorf("%w: %q; choose all, none, or from ack, broadcast, quorum and read, with commas between them", ErrOffload, word)
	}
	return set, nil
}

// MarshalText is like String, but ignores [OffloadRead]: in the JSON of the last release, "all"
// stands for the other three. [OffloadStats.Reads] has the rest.
func (o Offloads) MarshalText() ([]byte, error) {
	if o |= OffloadRead; o != AllOffloads {
		o &^= OffloadRead
	}
	return []byte(o.String()), nil
}

// UnmarshalText parses the text with [ParseOffloads].
func (o *Offloads) UnmarshalText(text []byte) (err error) {
	*o, err = ParseOffloads(string(text))
	return err
}
