package overview

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/status"
)

// accessOf returns what a node reports about its clients. Without a mode, encryption is off.
func accessOf(r *status.Node) *admin.AccessStatus {
	return &admin.AccessStatus{
		Encryption: cmp.Or(r.Encryption, wire.EncryptionOff.String()), ClearClients: r.ClearClients, ClearHosts: r.ClearHosts,
		Logins: r.Logins, FailedLogins: r.FailedLogins, Denials: r.Denials,
	}
}

// WithEncryption returns the nodes that report a mode.
func (c *Cluster) WithEncryption(mode wire.Encryption) (nodes []string) {
	for i := range c.Nodes {
		if a := c.Nodes[i].Access; a != nil && a.Encryption == mode.String() {
			nodes = append(nodes, c.Nodes[i].Node)
		}
	}
	return Sorted(nodes)
}

// encryptionLine says which nodes have which mode, and what their clients do. It is empty if no
// node encrypts. warn says that an operator has something to do.
func (c *Cluster) encryptionLine() (text string, warn bool) {
	var modes []string
	var sum admin.AccessStatus
	for mode := wire.EncryptionOff; mode <= wire.EncryptionRequired; mode++ {
		if nodes := c.WithEncryption(mode); len(nodes) > 0 {
			modes, sum.Encryption = append(modes, mode.String()+" at "+List(nodes)), mode.String()
		}
	}
	if sum.Encryption == "" || sum.Encryption == wire.EncryptionOff.String() {
		return "", false
	}
	for i := range c.Nodes {
		if a := c.Nodes[i].Access; a != nil {
			// A client sends to several nodes.
			sum.ClearClients, sum.ClearHosts = max(sum.ClearClients, a.ClearClients), append(sum.ClearHosts, a.ClearHosts...)
			sum.FailedLogins, sum.Denials = sum.FailedLogins+a.FailedLogins, sum.Denials+a.Denials
		}
	}
	if len(modes) > 1 {
		return strings.Join(modes, "; ") + "; give all nodes the same, because the weakest counts" + AccessWords(&sum), true
	}
	return sum.Encryption + AccessWords(&sum) + LastSteps(&sum), sum.ClearClients > 0
}

// LastSteps says how to get from encryption: on to required. It is empty for the other modes.
func LastSteps(a *admin.AccessStatus) string {
	const require = "write `encryption: required` on all nodes, and restart one after the other"
	switch {
	case a.Encryption != wire.EncryptionOn.String():
		return ""
	case a.ClearClients > 0:
		return "; to refuse plaintext, upgrade these clients, then " + require
	}
	return "; to refuse plaintext, " + require
}

// AccessWords describes plaintext clients, failed logins and denials, to follow the mode of
// encryption.
func AccessWords(a *admin.AccessStatus) (text string) {
	switch hosts := slices.Compact(slices.Sorted(slices.Values(a.ClearHosts))); {
	case a.ClearClients > 0:
		text = fmt.Sprintf("; %d %s sent in clear in the last minute", a.ClearClients, Plural(a.ClearClients, "client has", "clients have"))
		if len(hosts) > 0 {
			text += ", from " + strings.Join(hosts, " ")
		}
	case a.Encryption == wire.EncryptionOn.String():
		text = "; no client has sent in clear in the last minute"
	}
	if a.FailedLogins+a.Denials > 0 {
		text += fmt.Sprintf("; %d failed %s and %d %s since the start, see the audit log",
			a.FailedLogins, Plural(int(a.FailedLogins), "login", "logins"), a.Denials, Plural(int(a.Denials), "denial", "denials"))
	}
	return text
}

// usersLine names the shards whose leaders have different user records. It is empty if all agree.
func (c *Cluster) usersLine() string {
	var digests []uint64
	shards := map[uint64][]uint32{}
	for i := range c.Shards {
		if r := c.Shards[i].leading; r != nil && r.Serving && !c.Shards[i].empty() {
			if shards[r.Users] == nil {
				digests = append(digests, r.Users)
			}
			shards[r.Users] = append(shards[r.Users], c.Shards[i].Shard)
		}
	}
	if len(digests) < 2 {
		return ""
	}
	var groups []string
	for _, d := range digests {
		groups = append(groups, ShardList(shards[d]))
	}
	return "the user records differ between " + List(groups) + "; if that lasts, run `anode user sync`"
}
