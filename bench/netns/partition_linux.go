package netns

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"

	"github.com/anodekv/anode/bench/launch"
	"github.com/anodekv/anode/internal/wire"
)

// Clients is the name of the member that stands for the clients.
const Clients = clientNamespace

// cable is a direction between two members.
type cable struct{ from, to string }

// Cut drops packets from some members to others, in addition to what is cut already. The bridge
// drops them, so the receivers' kernel programs do not see them. It needs the program nft.
func (l *Lab) Cut(ctx context.Context, from, to []string) error {
	return l.recut(ctx, func(cuts map[cable]bool) {
		for _, a := range from {
			for _, b := range to {
				cuts[cable{a, b}] = true
			}
		}
	}, from, to)
}

// Split cuts both directions between two sides.
func (l *Lab) Split(ctx context.Context, a, b []string) error {
	return errors.Join(l.Cut(ctx, a, b), l.Cut(ctx, b, a))
}

// CutOff cuts a member off from all others, including the clients.
func (l *Lab) CutOff(ctx context.Context, member string) error {
	others := slices.DeleteFunc(l.members(), func(m string) bool { return m == member })
	return l.Split(ctx, []string{member}, others)
}

// Join reconnects two sides in both directions.
func (l *Lab) Join(ctx context.Context, a, b []string) error {
	return l.recut(ctx, func(cuts map[cable]bool) {
		maps.DeleteFunc(cuts, func(w cable, _ bool) bool {
			return slices.Contains(a, w.from) && slices.Contains(b, w.to) || slices.Contains(b, w.from) && slices.Contains(a, w.to)
		})
	}, a, b)
}

// BlockUDP drops UDP packets in a node's own firewall: its kernel programs receive them and reply,
// its process does not receive them. With kinds, only datagrams whose first frame has one of these
// kinds are dropped.
func (l *Lab) BlockUDP(ctx context.Context, node string, kinds ...wire.Kind) error {
	rules := "iifname eth0 meta l4proto udp drop; "
	if len(kinds) > 0 {
		rules = ""
	}
	for _, k := range kinds {
		rules += fmt.Sprintf("iifname eth0 meta l4proto udp @th,%d,8 %d drop; ", kindBit, k)
	}
	return l.firewall(ctx, node, "table inet TABLE { chain in { type filter hook input priority 0; "+rules+"}; }\n")
}

// BlockTCP drops TCP packets from other nodes in a node's own firewall, like a firewall that allows
// only UDP. Unblock ends it.
func (l *Lab) BlockTCP(ctx context.Context, node string) error {
	clients, family := l.state.Config.Network.clients().addr, "ip"
	if clients.Is6() {
		family = "ip6"
	}
	return l.firewall(ctx, node, "table inet TABLE { chain in { type filter hook input priority 0; "+
		"iifname eth0 "+family+" saddr != "+clients.String()+" meta l4proto tcp drop; }; }\n")
}

// kindBit is the offset in bits of the first frame's kind, from the start of the UDP header.
const kindBit = 8 * (8 + 4 + 1)

// Unblock ends [Lab.BlockUDP] and [Lab.BlockTCP].
func (l *Lab) Unblock(ctx context.Context, node string) error { return l.firewall(ctx, node, "") }

// firewall replaces the lab's nftables table in a node's namespace.
func (l *Lab) firewall(ctx context.Context, node, table string) error {
	if node == Clients {
		return fmt.Errorf("%w: %s is not a node", ErrConfig, node)
	}
	if err := l.known([]string{node}); err != nil {
		return err
	}
	return nft(ctx, l.state.Config.space(node), "table inet TABLE\ndelete table inet TABLE\n"+table)
}

// Heal removes all network faults except [Faults].
func (l *Lab) Heal(ctx context.Context) error {
	failed := []error{l.recut(ctx, func(cuts map[cable]bool) { clear(cuts) })}
	for _, m := range l.members() {
		if m != Clients {
			failed = append(failed, l.Unblock(ctx, m))
		}
	}
	return errors.Join(failed...)
}

// recut changes the cuts atomically.
func (l *Lab) recut(ctx context.Context, change func(map[cable]bool), members ...[]string) error {
	if err := l.known(slices.Concat(members...)); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	cuts := maps.Clone(l.cuts)
	if cuts == nil {
		cuts = map[cable]bool{}
	}
	change(cuts)
	var b strings.Builder
	family := "bridge"
	if l.state.Config.Network.routed() {
		family = "inet"
	}
	fmt.Fprintf(&b, "table %s TABLE\ndelete table %[1]s TABLE\ntable %[1]s TABLE { chain forward { type filter hook forward priority 0;\n", family)
	for w := range cuts {
		fmt.Fprintf(&b, "iifname %q oifname %q drop\n", w.from, w.to)
	}
	b.WriteString("}; }\n")
	if err := nft(ctx, l.hub(), b.String()); err != nil {
		return err
	}
	l.cuts = cuts
	return nil
}

// nft replaces the lab's table in a namespace. TABLE in the rules stands for its name.
func nft(ctx context.Context, space, rules string) error {
	if _, err := exec.LookPath("nft"); err != nil {
		return fmt.Errorf("%w: nft, of the package nftables", ErrTool)
	}
	cmd := exec.CommandContext(ctx, "ip", "netns", "exec", space, "nft", "-f", "-")
	cmd.Stdin = strings.NewReader(strings.ReplaceAll(rules, "TABLE", "anode_lab"))
	return launch.Run("nft in "+space, cmd)
}

func (l *Lab) hub() string { return l.state.Config.space(hubNamespace) }

// members returns all members: nodes by their index, then the clients.
func (l *Lab) members() (all []string) {
	if l.state.Config.Loopback {
		return nil
	}
	for _, n := range l.Nodes() {
		all = append(all, n.Name)
	}
	return append(all, Clients)
}

func (l *Lab) known(members []string) error {
	all := l.members()
	for _, m := range members {
		if !slices.Contains(all, m) {
			return fmt.Errorf("%w: there is no member %q; there are %v", ErrConfig, m, all)
		}
	}
	return nil
}
