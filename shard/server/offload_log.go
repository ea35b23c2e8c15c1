package server

import (
	"context"

	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/offload"
)

// logOffload logs how the kernel programs are attached, or why they are not, and every change of
// that. It also reports the faults of offloads as a problem.
func (n *Node) logOffload(run context.Context) {
	d := n.device.Load()
	if !wait.For(run, d.Tried()) {
		return
	}
	for before := (offload.State{}); ; {
		changed := d.Changed()
		s := n.Offload()
		n.logOffloadChange(&before, &s)
		n.reportOffload(&s)
		before = s
		if !wait.For(run, changed) {
			return
		}
	}
}

func (n *Node) logOffloadChange(before, s *offload.State) {
	log := n.cfg.Log.With("device", s.Device)
	if s.LastFault != before.LastFault || s.Fault != "" && before.Fault == "" {
		log.Warn("an offload has stopped working, and the node does that work itself until it is repaired", "why", s.LastFault)
	}
	switch {
	case s.AttachMode == "" && s.Why != before.Why:
		for _, f := range s.Failed {
			log.Warn("an attach mode has failed", "attach_mode", f.AttachMode, "why", f.Why)
		}
		log.Warn("the node works without offloads", "why", s.Why, "tried_again", !s.Settled)
	case s.AttachMode == "" || s.Fault != "":
	case s.AttachMode != before.AttachMode || s.Device != before.Device || before.Fault != "" || s.LastFault != before.LastFault:
		for _, f := range s.Failed {
			log.Info("a better attach mode has failed", "attach_mode", f.AttachMode, "why", f.Why)
		}
		log.Info("offloads are on", "attach_mode", s.AttachMode, "no_broadcast", s.NoBroadcast)
	}
	if s.NoAck != "" && s.NoAck != before.NoAck && s.Fault == "" {
		log.Warn("followers acknowledge writes without the kernel, which is slower: run `anode doctor --config FILE`", "why", s.NoAck)
	}
}

// reportOffload reports a fault. Package health reports that offloads are demanded and absent.
func (n *Node) reportOffload(s *offload.State) {
	p := admin.Problem{Cause: admin.CauseOffload, Severity: admin.Warning, Logged: true,
		Text: "an offload has stopped working, and the node needs more CPU time until it is repaired: " + s.Fault}
	if s.Fault == "" || n.cfg.Offload == offload.On && s.Settled && s.AttachMode == "" {
		n.Solved(p)
	} else {
		n.Report(p)
	}
}
