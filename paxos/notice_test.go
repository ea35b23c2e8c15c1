package paxos

import "testing"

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
