package netns

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"

	"github.com/anodekv/anode/bench/launch"
	"github.com/anodekv/anode/internal/fsync"
)

var (
	// ErrPrivileges says that this process may not create network namespaces.
	ErrPrivileges = errors.New("a lab takes root")
	// ErrExists says that a lab of that name exists.
	ErrExists = errors.New("there is a lab of this name")
	// ErrNone says that no lab of that name exists.
	ErrNone = errors.New("there is no lab of this name")
	// ErrTool says that a program is missing on this machine.
	ErrTool = errors.New("a program is missing")
	// ErrRuns says that the node's process is running.
	ErrRuns = errors.New("the node runs")
	// ErrStopped says that the node's process has ended.
	ErrStopped = errors.New("the node does not run")
	// ErrConfig says that the [Config] is invalid.
	ErrConfig = errors.New("no such lab can be made")
)

const (
	// runDir is in memory. After a reboot it is empty, and the namespaces are gone as well.
	runDir = "/run/anode-lab"
	// prefix begins the names of all namespaces.
	prefix = "anode-lab-"
)

// Process identifies a process, even if its PID is reused.
type Process struct {
	PID int `json:"pid"`
	// Start is the start time in clock ticks since boot.
	Start uint64 `json:"start"`
}

// Node is one server.
type Node struct {
	Name    string   `json:"name"`
	IP      string   `json:"ip"`
	Process *Process `json:"process,omitempty"`
	// Spare hosts have no node, see [Lab.Enlist].
	Spare bool `json:"spare,omitempty"`
	// Joins says that the node is not among the bootstrap nodes of the cluster.
	Joins bool `json:"joins,omitempty"`
	// Number is the host number of a host that has moved.
	Number int `json:"number,omitempty"`
}

// state is the content of a lab's file.
type state struct {
	Config Config `json:"config"`
	Nodes  []Node `json:"nodes"`
	// Owner is the process that the lab belongs to, or nil.
	Owner *Process `json:"owner,omitempty"`
	// Changed says that a host has moved or was retired. Moves counts the moves.
	Changed bool `json:"changed,omitempty"`
	Moves   int  `json:"moves,omitempty"`
	// Named says that clients use the names of the hosts, and NodesNamed that nodes do, too.
	Named      bool `json:"named,omitempty"`
	NodesNamed bool `json:"nodes_named,omitempty"`
}

// goodName has no dash, so that no name is a prefix of another one's namespaces. It is short enough
// for interface names.
var goodName = regexp.MustCompile(`^[a-z0-9]{1,20}$`)

func checkName(name string) error {
	if !goodName.MatchString(name) {
		return fmt.Errorf("%w: name %q: choose up to 20 small letters and digits", ErrConfig, name)
	}
	return nil
}

func dirOf(name string) string { return filepath.Join(runDir, name) }

func (s *state) file() string { return filepath.Join(dirOf(s.Config.Name), "state.json") }

// save writes the file atomically.
func (s *state) save() error {
	b, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return fsync.File{Path: s.file(), Unsynced: true}.Replace(b)
}

func readState(name string) (*state, error) {
	if err := checkName(name); err != nil {
		return nil, err
	}
	s := &state{Config: Config{Name: name}}
	b, err := os.ReadFile(s.file())
	if errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("%w: %s", ErrNone, name)
	}
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(b, s); err != nil {
		return nil, fmt.Errorf("%s: %w", s.file(), err)
	}
	return s, nil
}

// observe reads the start time of a process.
func observe(pid int) (*Process, error) {
	fields, err := launch.Stat(pid)
	if err != nil {
		return nil, err
	}
	const startField = 19 // field 22
	start, err := strconv.ParseUint(fields[startField], 10, 64)
	return &Process{PID: pid, Start: start}, err
}

// runs reports whether the process is still running.
func (p *Process) runs() bool {
	if p == nil {
		return false
	}
	now, err := observe(p.PID)
	return err == nil && *now == *p && !zombie(p.PID)
}

// paused reports whether a signal has stopped the process.
func (p *Process) paused() bool {
	if p == nil {
		return false
	}
	fields, err := launch.Stat(p.PID)
	return err == nil && fields[0] == "T"
}

// zombie reports whether all threads of a process have ended. The first thread may end before
// others that still hold sockets.
func zombie(pid int) bool {
	if fields, err := launch.Stat(pid); err == nil && fields[0] != "Z" {
		return false
	}
	threads, _ := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid)) // the process has ended
	return len(threads) <= 1
}
