package paxos

import (
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

func TestANoticeCountsForItsSenderAlone(t *testing.T) {
	if wrong := takesNoticeOfAnother(); wrong != "" {
		t.Error(wrong)
	}
}

// takesNoticeOfAnother passes the notice of node 1 to node 0, as from the address of node 2 and as
// from its own. It says what goes wrong.
func takesNoticeOfAnother() string {
	g := newNamedGroup(3, 3, 1, DefaultTiming(), DefaultLimits())
	g.startFormed()
	to, from := g.hosts[0].core, g.hosts[1].core
	from.ask([]string{"0"})
	sent := from.out.Send[len(from.out.Send)-1].Frame
	for _, address := range []string{"2", "1"} {
		to.Step(g.now, Message{Frame: sent, From: address})
		if k := to.guests.find(address); (k != nil && k.Formation.DiskID == from.formation.DiskID) != (address == "1") {
			return "the notice from the address of node " + address + " is misjudged"
		}
	}
	return ""
}

func TestOnlyItsSourceAnswersACopy(t *testing.T) {
	if wrong := answersForAnother(); wrong != "" {
		t.Error(wrong)
	}
}

// answersForAnother lets node 2 ask node 1 for chosen entries, and passes the request to node 0 and
// to node 1. It says what goes wrong.
func answersForAnother() string {
	g := newNamedGroup(3, 3, 1, DefaultTiming(), DefaultLimits())
	g.startFormed()
	from := g.hosts[2].core
	from.copyChosen(&contact{name: "1"})
	sent := from.out.Send[len(from.out.Send)-1].Frame
	for _, h := range g.hosts[:2] {
		h.core.Step(g.now, Message{Frame: sent, From: "2"})
		answered := slices.ContainsFunc(h.core.out.Send, func(e Envelope) bool { return e.Frame.Kind == wire.KindEntries })
		if name := h.core.cfg.Name; answered != (name == "1") {
			return "node " + name + " misjudges a request for node 1"
		}
	}
	return ""
}
