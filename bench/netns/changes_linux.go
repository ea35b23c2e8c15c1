package netns

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// Hosts that move get their host numbers from this range, in turn.
const firstMovedHost, lastMovedHost = clientsHost + 1, 250

// Members returns the indexes of the hosts whose nodes belong to the cluster.
func (l *Lab) Members() (all []int) {
	for i, n := range l.Nodes() {
		if !n.Spare {
			all = append(all, i)
		}
	}
	return all
}

// Enlist gives a spare host a node. After [Lab.Start] it joins the cluster, without replicas.
func (l *Lab) Enlist(i int) error {
	return l.stopped([]int{i}, func() error { l.state.Nodes[i].Spare = false; return nil })
}

// Retire makes a host a spare one, and deletes its data. The cluster is not told. It returns
// [ErrRuns] if the node runs.
func (l *Lab) Retire(i int) error {
	err := l.stopped([]int{i}, func() error {
		l.state.Nodes[i].Spare, l.state.Nodes[i].Joins, l.state.Changed = true, true, true
		return nil
	})
	if err != nil {
		return err
	}
	return l.Wipe(i)
}

// Move gives a host an address that no other host has had lately. It returns [ErrRuns] if the node
// runs.
func (l *Lab) Move(ctx context.Context, i int) error {
	return l.stopped([]int{i}, func() error {
		s := l.state
		for {
			number := firstMovedHost + s.Moves%(lastMovedHost-firstMovedHost+1)
			s.Moves++
			if !slices.ContainsFunc(s.Nodes, func(n Node) bool { return n.Number == number }) {
				return s.renumber(ctx, map[int]int{i: number})
			}
		}
	})
}

// Swap exchanges the addresses of two hosts. It returns [ErrRuns] if one of their nodes runs.
func (l *Lab) Swap(ctx context.Context, i, j int) error {
	return l.stopped([]int{i, j}, func() error {
		return l.state.renumber(ctx, map[int]int{i: l.state.number(j), j: l.state.number(i)})
	})
}

// stopped changes the state of hosts whose nodes do not run.
func (l *Lab) stopped(hosts []int, change func() error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, i := range hosts {
		if n := &l.state.Nodes[i]; n.Process.runs() {
			return fmt.Errorf("%w: %s", ErrRuns, n.Name)
		}
	}
	if err := change(); err != nil {
		return err
	}
	return l.state.save()
}

// renumber gives hosts other host numbers, and so other addresses.
func (s *state) renumber(ctx context.Context, numbers map[int]int) error {
	cfg := &s.Config
	if cfg.Loopback {
		return fmt.Errorf("%w: hosts on a loopback cannot move", ErrConfig)
	}
	var unplug, plug, forget strings.Builder
	var failed []error
	for i, number := range numbers {
		n := &s.Nodes[i]
		was, is := cfg.Network.host(n.Name, s.number(i)), cfg.Network.host(n.Name, number)
		n.Number, n.IP, s.Changed = number, is.addr.String(), true
		commands := fmt.Sprintf("addr del %v dev eth0\n", was.link)
		if was.addr != was.link.Addr() {
			commands += fmt.Sprintf("addr del %v dev lo\n", was.addr)
		}
		failed = append(failed, ip(ctx, cfg.space(n.Name), commands+cfg.Network.hostCommands(is)))
		if cfg.Network.routed() {
			fmt.Fprintf(&unplug, "addr del %v/%d dev %s\n", was.gateway, was.link.Bits(), n.Name)
			plug.WriteString(is.routerCommands())
		} else {
			fmt.Fprintf(&forget, "neigh flush to %v nud all\n", is.addr)
		}
	}
	if cfg.Network.routed() {
		return errors.Join(append(failed, ip(ctx, cfg.space(hubNamespace), unplug.String()+plug.String()))...)
	}
	// A gratuitous ARP would do the same, but a partition can drop it.
	for _, h := range s.hosts() {
		failed = append(failed, ip(ctx, cfg.space(h.member), forget.String()))
	}
	return errors.Join(failed...)
}

// Operator returns a command of the product that runs in the clients' namespace with all keys.
func (l *Lab) Operator(ctx context.Context, args ...string) *exec.Cmd {
	cmd := l.Command(ctx, l.Program(), args...)
	cmd.Env = append(cmd.Env, "ANODE_KEY_FILE="+filepath.Join(l.Dir(), "keys"))
	return cmd
}

// Operate runs a command that changes the cluster, such as "node drain n1", without a question.
func (l *Lab) Operate(ctx context.Context, args ...string) error {
	if out, err := l.Operator(ctx, append(slices.Clip(args), "--yes")...).CombinedOutput(); err != nil {
		return fmt.Errorf("anode %s: %w: %s", strings.Join(args, " "), err, bytes.TrimSpace(out[max(0, len(out)-1<<10):]))
	}
	return nil
}
