package multipaxos

import "github.com/anodekv/anode/paxos"

// SetDirectory passes on what the node knows about the group, see [paxos.Core.SetDirectory].
func (e *Engine) SetDirectory(p paxos.Past, d paxos.Directory) { e.core.SetDirectory(p, d) }

// Membership returns the configuration to which the replica belongs.
func (e *Engine) Membership() paxos.Membership { return e.core.Membership() }

// Change returns what a change of members waits for.
func (e *Engine) Change() paxos.Change { return e.core.Change() }

// PublishMembers is an operator's decision, see [paxos.Core.PublishMembers].
func (e *Engine) PublishMembers() bool { return e.core.PublishMembers() }
