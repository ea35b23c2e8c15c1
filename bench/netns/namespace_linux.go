package netns

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/bench/launch"
)

const (
	netnsDir        = "/run/netns"
	hubNamespace    = "hub"
	clientNamespace = "clients"
)

// ip returns a node's address.
func (c *Config) ip(node int) string {
	if c.Loopback {
		return fmt.Sprintf("127.0.0.%d", 10+node)
	}
	return c.Network.host("", firstNodeHost+node).addr.String()
}

// space returns the name of a member's namespace.
func (c *Config) space(member string) string {
	if c.Loopback {
		member = clientNamespace
	}
	return prefix + c.Name + "-" + member
}

// ip runs commands of the program ip, one per line, in a namespace. An empty name is the machine's
// own namespace.
func ip(ctx context.Context, in, commands string) error { return batch(ctx, "ip", in, commands) }

// batch runs commands of ip or tc.
func batch(ctx context.Context, program, in, commands string) error {
	args := []string{"-batch", "-"}
	if in != "" {
		args = append([]string{"-n", in}, args...)
	}
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Stdin = strings.NewReader(commands)
	// Only the context ends it. An interrupt of the caller's process group must not end a clean-up.
	cmd.SysProcAttr = &unix.SysProcAttr{Setpgid: true}
	return launch.Run(fmt.Sprintf("%s in %q", program, in), cmd)
}

// wire creates the namespaces, the hub and the links. Both ends of each link are created in
// their final namespace.
func (s *state) wire(ctx context.Context) error {
	cfg := &s.Config
	if cfg.Loopback {
		only := cfg.space(Clients)
		return errors.Join(ip(ctx, "", "netns add "+only+"\n"), ip(ctx, only, "link set lo up\n"))
	}
	hub, hosts := cfg.space(hubNamespace), s.hosts()
	var all strings.Builder
	fmt.Fprintln(&all, "netns add", hub)
	for _, h := range hosts {
		if h.member == clientNamespace && cfg.Here {
			fmt.Fprintln(&all, "netns attach", cfg.space(h.member), os.Getpid())
		} else {
			fmt.Fprintln(&all, "netns add", cfg.space(h.member))
		}
	}
	if err := ip(ctx, "", all.String()); err != nil {
		return err
	}
	if err := ip(ctx, hub, cfg.Network.hubCommands(cfg, hosts)); err != nil {
		return err
	}
	for _, h := range hosts {
		if err := cfg.Network.fitNIC(ctx, cfg, h.member); err != nil {
			return err
		}
		if err := ip(ctx, cfg.space(h.member), cfg.Network.hostCommands(h)); err != nil {
			return err
		}
	}
	return errors.Join(noFirewall(ctx, hub), cfg.Network.shape(ctx, cfg, hosts))
}

// own reports whether this process is in the namespace.
func own(space string) bool {
	var named, mine unix.Stat_t
	return unix.Stat(filepath.Join(netnsDir, space), &named) == nil && unix.Stat("/proc/self/ns/net", &mine) == nil &&
		named.Ino == mine.Ino
}

// noFirewall disables netfilter for bridged packets. Machines with containers often enable it.
func noFirewall(ctx context.Context, hub string) error {
	if _, err := os.Stat("/proc/sys/net/bridge"); err != nil {
		return nil // the module is not loaded
	}
	const off = `for f in /proc/sys/net/bridge/bridge-nf-call-*; do echo 0 > $f; done`
	return launch.Run("keep the bridge's packets from the firewall", exec.CommandContext(ctx, "ip", "netns", "exec", hub, "sh", "-c", off))
}

// namespaces lists the existing namespaces of a lab.
func namespaces(name string) ([]string, error) {
	entries, err := os.ReadDir(netnsDir)
	if os.IsNotExist(err) {
		return nil, nil
	}
	var found []string
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), prefix+name+"-") {
			found = append(found, e.Name())
		}
	}
	return found, err
}
