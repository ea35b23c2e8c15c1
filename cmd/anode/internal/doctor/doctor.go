package doctor

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/anodekv/anode/cmd/anode/internal/words"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/server"
)

// State is the outcome of a check.
type State string

const (
	// OK means that the check passed.
	OK State = "ok"
	// Warn means that something works, but more slowly or less safely than it could.
	Warn State = "warn"
	// Fail means that there are no offloads, or that the node cannot start.
	Fail State = "fail"
)

// Finding is the result of a check.
type Finding struct {
	Check string `json:"check"`
	State State  `json:"state"`
	Found string `json:"found"`
	// Problem is empty if the check passed. Fix says how to solve it.
	Problem string `json:"problem,omitempty"`
	Fix     string `json:"fix,omitempty"`
}

// Report has all findings, in the order in which to fix them.
type Report struct {
	// OK means that no check failed.
	OK        bool      `json:"ok"`
	Interface string    `json:"interface,omitempty"`
	Findings  []Finding `json:"findings"`
}

// Failed counts the checks that failed.
func (r *Report) Failed() (n int) {
	for _, f := range r.Findings {
		if f.State == Fail {
			n++
		}
	}
	return n
}

// Target is what to check in addition to the machine.
type Target struct {
	// Device is the interface of the node, or empty.
	Device string
	// Members are the addresses of the other nodes.
	Members []netip.Addr
	// Bases are their base ports.
	Bases []netip.AddrPort
	// Ports are those of the node. Without them the check uses any free port.
	Ports []netip.AddrPort
	// Node has settings of the configuration file, or is nil.
	Node *Node
	// Running means that the node runs and uses its ports.
	Running bool
	// Service means that this process has the privileges of the service.
	Service bool
	// Prove attaches the programs and waits for a packet.
	Prove bool
}

// Node has the settings that the checks depend on.
type Node struct {
	DataDir    string
	BPFDir     string // empty without offloads
	Durability server.Durability
	// DurabilitySet means that the operator has chosen the durability.
	DurabilitySet bool
	Replicas      int // on this node
	// NativeXDP is the setting native-xdp.
	NativeXDP bool
	// Open means that there are no keys.
	Open       bool
	Encryption wire.Encryption
	// BatchBytes and DatagramBytes are as in the file. 0 depends on the interface.
	BatchBytes, DatagramBytes int
}

// Examine runs all checks. It returns an error only if the interface does not exist.
func Examine(m *Machine, t Target) (Report, error) {
	r := Report{Interface: t.Device}
	r.Findings = slices.Concat(m.system(), m.service(t), m.disk(t), []Finding{m.ports(t)}, m.paths(t), m.loopback(t), t.access())
	if t.Device != "" {
		d, err := m.Device(t.Device)
		if err != nil {
			return Report{}, m.unknown(t.Device, err)
		}
		r.Findings = append(r.Findings, m.device(d, t)...)
	}
	r.OK = r.Failed() == 0
	return r, nil
}

func (m *Machine) unknown(device string, err error) error {
	all := m.Devices()
	if near := words.Nearest(device, all); near != "" && near != device {
		return fmt.Errorf("no such interface: %s; did you mean %s?", device, near)
	}
	return fmt.Errorf("interface %s: %w; the interfaces are %v", device, err, all)
}

func ok(check, found string, args ...any) Finding {
	return Finding{Check: check, State: OK, Found: fmt.Sprintf(found, args...)}
}

func (f Finding) warn(problem, fix string) Finding {
	f.State, f.Problem, f.Fix = Warn, problem, fix
	return f
}

func (f Finding) fail(problem, fix string) Finding {
	f.State, f.Problem, f.Fix = Fail, problem, fix
	return f
}
