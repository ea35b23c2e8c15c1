package netns

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

// Program is the path of the command anode that the nodes run.
func (l *Lab) Program() string { return filepath.Join(l.Dir(), "anode") }

func (l *Lab) logFile(node string) string { return filepath.Join(l.Dir(), node+".log") }

// LogFile is the path of a node's log. Restarts append to it.
func (l *Lab) LogFile(i int) string { return l.logFile(l.state.Nodes[i].Name) }

// DataDir is the path of a node's data directory.
func (l *Lab) DataDir(i int) string { return l.dataDir(l.state.Nodes[i].Name) }

func (l *Lab) dataDir(node string) string {
	return filepath.Join(cmp.Or(l.state.Config.DataDir, l.Dir()), node)
}

// copyProgram copies the binary for restarts.
func (l *Lab) copyProgram() error {
	b, err := os.ReadFile(l.state.Config.Program)
	if err != nil {
		return err
	}
	return os.WriteFile(l.Program(), b, 0o700) // #nosec G306: it is a program
}

func (l *Lab) writeConfig(i int) error {
	n, cfg := &l.state.Nodes[i], &l.state.Config
	var b strings.Builder
	fmt.Fprintf(&b, "node: %s\nadmin: %q\ndata-dir: %s\nkey-file: %s\ndurability: %v\noffload: %v\nbatch-commands: %d\n",
		n.Name, n.admin(), l.dataDir(n.Name), filepath.Join(l.Dir(), "keys"), cfg.Durability, cfg.Offload, cfg.BatchCommands)
	fmt.Fprintf(&b, "encryption: %v\n", cfg.Encryption)
	if len(cfg.Zones) > 0 {
		fmt.Fprintf(&b, "zone: %s\n", cfg.Zones[i%len(cfg.Zones)])
	}
	if cfg.keepsEntries() {
		fmt.Fprintf(&b, "bpf-dir: %s\n", filepath.Join(bpfDir(cfg.Name), n.Name))
	}
	for _, key := range slices.Sorted(maps.Keys(cfg.Settings)) {
		fmt.Fprintf(&b, "%s: %s\n", key, cfg.Settings[key])
	}
	b.WriteString(l.state.clusterSettings(i))
	return os.WriteFile(l.configFile(n.Name), []byte(b.String()), 0o600)
}

// clusterSettings returns the settings by which a node finds its cluster. A bootstrap node lists
// the bootstrap nodes, as long as all of them are there.
func (s *state) clusterSettings(i int) string {
	host := func(n Node) string {
		if s.NodesNamed {
			return n.Name + domain
		}
		return n.IP
	}
	bootstrapNodes := s.Nodes[:s.Config.Nodes]
	if i < len(bootstrapNodes) && !slices.ContainsFunc(bootstrapNodes, func(n Node) bool { return n.Joins }) {
		settings := fmt.Sprintf("cluster: 1\nshards: %d\nreplicas: %d\nnodes:\n", s.Config.Shards, s.Config.Replicas)
		for _, n := range bootstrapNodes {
			settings += fmt.Sprintf("  - {name: %s, host: %q, port: %d}\n", n.Name, host(n), port)
		}
		return settings
	}
	var others []string
	for k, n := range s.Nodes {
		if k != i && !n.Spare {
			others = append(others, net.JoinHostPort(host(n), fmt.Sprint(port)))
		}
	}
	return fmt.Sprintf("address: %q\njoin: %q\n", net.JoinHostPort(host(s.Nodes[i]), fmt.Sprint(port)), strings.Join(others, ","))
}

// ConfigFile is the path of a node's configuration.
func (l *Lab) ConfigFile(i int) string { return l.configFile(l.state.Nodes[i].Name) }

func (l *Lab) configFile(node string) string { return filepath.Join(l.Dir(), node+".yaml") }

// Start starts a node's process. It returns [ErrRuns] if there is one. [Lab.AwaitNode] waits until
// the node has recovered.
func (l *Lab) Start(i int) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	n, cfg := &l.state.Nodes[i], &l.state.Config
	if n.Process.runs() {
		return fmt.Errorf("%w: %s", ErrRuns, n.Name)
	}
	if l.state.Changed || l.state.NodesNamed || n.Joins {
		if err := l.writeConfig(i); err != nil {
			return err
		}
	}
	log, err := os.OpenFile(l.logFile(n.Name), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	args := l.execIn(n.Name, l.Program(), "serve", "--config", l.configFile(n.Name))
	cmd := exec.Command("ip", append(args, cfg.Flags...)...)
	cmd.Env = append(append(plainEnviron(), "ANODE_STOP_WAIT=0s"), cfg.Env...) // the caller holds the lock
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // signals to the caller's process group do not reach the node
	if err := cmd.Start(); err != nil {
		return errors.Join(fmt.Errorf("start node %s: %w", n.Name, err), log.Close())
	}
	n.Process, err = observe(cmd.Process.Pid)
	go func() { // reaps the process
		_ = cmd.Wait()
		fmt.Fprintf(log, "the laboratory: process %d has ended: %v\n", cmd.Process.Pid, cmd.ProcessState)
		_ = log.Close() // write errors were returned before
	}()
	if err != nil {
		return fmt.Errorf("node %s has ended at once: %w", n.Name, err)
	}
	return errors.Join(cfg.confine(n.Name, cmd.Process.Pid), l.state.save())
}

// Signal sends a signal to a node's process. It returns [ErrStopped] if there is none.
func (l *Lab) Signal(i int, signal syscall.Signal) error {
	n := l.Nodes()[i]
	if !n.Process.runs() {
		return fmt.Errorf("%w: %s", ErrStopped, n.Name)
	}
	return syscall.Kill(n.Process.PID, signal)
}

// Kill kills a node and waits until its process has disappeared.
func (l *Lab) Kill(ctx context.Context, i int) error { return l.end(ctx, i, syscall.SIGKILL) }

// Stop stops a node in an orderly way. It fails after 20 s.
func (l *Lab) Stop(ctx context.Context, i int) error { return l.end(ctx, i, syscall.SIGTERM) }

func (l *Lab) end(ctx context.Context, i int, signal syscall.Signal) error {
	n := l.Nodes()[i]
	if err := l.Signal(i, signal); err != nil {
		return err
	}
	// The signal is sent. A caller that is told of a failure would not start the node again.
	if !gone(context.WithoutCancel(ctx), []Process{*n.Process}, endTime) {
		return fmt.Errorf("%w: %s, after %v", ErrRuns, n.Name, signal)
	}
	return nil
}

// Pause stops a node's process with SIGSTOP. Its kernel programs keep running.
func (l *Lab) Pause(i int) error { return l.Signal(i, syscall.SIGSTOP) }

// Resume continues a paused process.
func (l *Lab) Resume(i int) error { return l.Signal(i, syscall.SIGCONT) }

// Runs reports whether a node has a process, running or paused.
func (l *Lab) Runs(i int) bool { return l.Nodes()[i].Process.runs() }

// Wipe deletes a node's data. It returns [ErrRuns] if the node runs.
func (l *Lab) Wipe(i int) error {
	n := l.Nodes()[i]
	if n.Process.runs() {
		return fmt.Errorf("%w: %s", ErrRuns, n.Name)
	}
	entries, err := os.ReadDir(l.dataDir(n.Name)) // keep the directory, which may be a mount point
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		err = errors.Join(err, os.RemoveAll(filepath.Join(l.dataDir(n.Name), e.Name())))
	}
	return err
}
