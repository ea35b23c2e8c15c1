// Package offload lets the kernel do a part of the protocol for the replicas of a node. It attaches
// the programs of package bpf to the network interface that leads to the other nodes, and gives
// each replica an implementation of replica.Offload.
//
// [Use] attaches the programs in a way that cannot reset the link, and keeps them attached when
// routes, interfaces or IPsec policies change. The replicas test the offloads with each other and
// report here, and a [Device] repairs what it can. All nodes of a process share the programs.
//
// A node repairs these faults:
//
//   - Another tc program comes first and ends the chain: it attaches its programs before it again.
//   - The hardware address, the interface or the route changes: it follows.
//   - Packets of members arrive at another NIC: it tries the other NICs that have a route to a
//     member or the node's address.
//   - No packet has proved the programs: it tries again, at first every second and later every
//     minute.
//   - Copies of a broadcast do not arrive: it sends to each follower itself until a test passes. If
//     only the tests with GSO batches are lost, it still broadcasts single packets.
//   - Replies of native XDP do not arrive: it changes to tcx or clsact.
//   - Other replies do not arrive: it acknowledges in its process, and tests again, at first after
//     a second and later every 30 s.
//   - Answers to reads do not arrive: it answers all reads in its process until a test passes.
package offload

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/anodekv/anode/bpf"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/replica"
)

// Mode says whether a node uses offloads.
type Mode uint8

const (
	// Off attaches nothing. It is the zero value, so that nothing gets into a kernel unless
	// somebody asks for it.
	Off Mode = iota
	// Auto uses offloads where that is possible. Where it is not, the node logs the reason.
	Auto
	// On lets a node fail to start where offloads are not possible.
	On
)

var modes = []string{Off: "off", Auto: "auto", On: "on"}

func (m Mode) String() string {
	if int(m) < len(modes) {
		return modes[m]
	}
	return fmt.Sprintf("Mode(%d)", uint8(m))
}

// ParseMode reads auto, on or off.
func ParseMode(s string) (Mode, error) {
	if m := slices.Index(modes, s); m >= 0 {
		return Mode(m), nil
	}
	return Off, fmt.Errorf("offload is %q: choose auto, on or off", s)
}

// MarshalText is String.
func (m Mode) MarshalText() ([]byte, error) { return []byte(m.String()), nil }

// UnmarshalText is [ParseMode].
func (m *Mode) UnmarshalText(text []byte) (err error) {
	*m, err = ParseMode(string(text))
	return err
}

// Offloads returns the offloads that a node of this mode begins with.
func (m Mode) Offloads() replica.Offloads {
	if m == Off {
		return replica.NoOffloads
	}
	return replica.AllOffloads
}

var (
	// ErrUnavailable says that a node was to use offloads and cannot.
	ErrUnavailable = errors.New("offloads cannot be used")
	// ErrOff says that a node was started without offloads, so that they cannot be switched on.
	ErrOff = errors.New("this node was started with offload: off: restart it with offload: auto to use offloads")
)

// Attempt is an attach mode that could not be used, and why.
type Attempt struct {
	AttachMode string `json:"attach_mode"`
	Why        string `json:"why"`
}

// State describes the offloads of a node.
type State struct {
	// Mode is what the node was started with.
	Mode Mode `json:"mode"`
	// Device is the network interface that leads to the other nodes.
	Device string `json:"device,omitempty"`
	// AttachMode is how the programs are attached. It is empty if they are not. Then Why says why
	// the node works without offloads.
	AttachMode string `json:"attach_mode,omitempty"`
	Why        string `json:"why,omitempty"`
	// Failed are the better attach modes that were tried before.
	Failed []Attempt `json:"failed,omitempty"`
	// NoBroadcast is why the leader sends every copy itself, if it does.
	NoBroadcast string `json:"no_broadcast,omitempty"`
	// NoAck is why followers acknowledge entries themselves, if they do.
	NoAck string `json:"no_ack,omitempty"`
	// NoRead is why leaders answer all reads themselves, if they do.
	NoRead string `json:"no_read,omitempty"`
	// Fault is why an offload that was on does not work at present. LastFault is the latest such
	// reason, and stays after a repair.
	Fault     string `json:"fault,omitempty"`
	LastFault string `json:"last_fault,omitempty"`
	// Settled is false while something is still being tried.
	Settled bool `json:"settled"`
	// Elsewhere counts packets that belong to no replica of this node, by what the programs did
	// with them. All nodes of a process share the programs, and these counts.
	Elsewhere map[string]uint64 `json:"elsewhere,omitempty" metric:"offload_packets_elsewhere_total" label:"reason" help:"Packets that the kernel programs have seen and that belong to no replica of the node, by what they did with them."`
}

func (s *State) String() string {
	var tried strings.Builder
	for _, f := range s.Failed {
		fmt.Fprintf(&tried, "; %s: %s", f.AttachMode, f.Why)
	}
	switch {
	case s.AttachMode != "":
		return fmt.Sprintf("%s on %s%s", s.AttachMode, s.Device, tried.String())
	case !s.Settled:
		return "still being tried on " + s.Device
	}
	return "no offload, because " + s.Why + tried.String()
}

// ReplicaState describes the offload of one replica.
type ReplicaState struct {
	replica.OffloadStats
	// Why says why the replica works without an offload, if it should have one.
	Why string `json:"why,omitempty"`
	// Pending is the number of entries that the programs have acknowledged and the replica has not
	// taken over. Room is how many there may be.
	Pending int `json:"pending" metric:"offload_log_entries" help:"Entries that the kernel has acknowledged and the replica has not taken over."`
	Room    int `json:"room" metric:"offload_log_room" help:"Entries for which the kernel has room until the replica takes them over."`
	// Reasons counts packets by what the programs did with them.
	Reasons map[string]uint64 `json:"reasons,omitempty" metric:"offload_packets_total" label:"reason" help:"Packets that the kernel programs have seen for the replica, by what they did with them."`
}

// CheckKeys refuses to offload a cluster without keys. The programs see a packet before its UDP
// checksum is verified. Without a key they cannot tell a damaged entry from a sound one. On a
// loopback interface nothing is damaged.
func CheckKeys(keys wire.Keys, addr wire.Addr) error {
	if keys.Replica.Zero() && !addr.Addr().IsLoopback() {
		return fmt.Errorf("%w: the cluster has no keys, and without them the programs cannot detect damaged packets: give the cluster a key file", bpf.ErrConfig)
	}
	return nil
}
