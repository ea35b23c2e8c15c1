package journal

import (
	"errors"
	"fmt"
	"reflect"
	"testing"

	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/paxos/ir"
)

// A restart finds the proposals that were recorded in the last view and not settled, and no others.
func TestProposalsAreFound(t *testing.T) {
	if wrong := findProposals(t); wrong != "" {
		t.Error(wrong)
	}
}

func proposal(n uint64) ir.Proposal {
	return ir.Proposal{ID: ir.ID{Client: 7, Seq: n}, Command: fmt.Append(nil, "command ", n)}
}

// proposals returns the saved proposals.
func proposals(s *paxos.SavedState) string {
	var found []string
	for _, p := range s.Proposals {
		found = append(found, string(p.Command))
	}
	return fmt.Sprint(found)
}

func findProposals(t *testing.T) string {
	h := newHost(t, true)
	h.enter(0, 0, 0, paxos.Empty)
	h.extend(3, 100)
	h.append(&paxos.JournalRecords{Proposals: []ir.Proposal{proposal(1), proposal(2)}})
	h.extend(3, 100)
	h.append(&paxos.JournalRecords{Proposals: []ir.Proposal{proposal(3)}, Settled: []ir.ID{proposal(1).ID}})
	for _, want := range []string{"[command 2 command 3]", "[]"} {
		h.Abandon()
		saved, _, err := h.open()
		if err != nil || saved == nil || !saved.Complete {
			t.Fatalf("%+v, %v", saved, err)
		}
		if got := proposals(saved); got != want {
			return fmt.Sprintf("found %s, want %s", got, want)
		}
		h.enter(h.chosen, 2, 100, paxos.Continued)
	}
	return ""
}

func TestAProposalKeepsItsTime(t *testing.T) {
	h, dated := newHost(t, true), proposal(2)
	dated.Time = 1234
	h.enter(0, 0, 0, paxos.Empty)
	h.append(&paxos.JournalRecords{Proposals: []ir.Proposal{proposal(1), dated, proposal(3)}})
	h.Abandon()
	saved, _, err := h.open()
	if err != nil {
		t.Fatal(err)
	}
	if want := []ir.Proposal{proposal(1), dated, proposal(3)}; !reflect.DeepEqual(saved.Proposals, want) {
		t.Errorf("found %v, want %v", saved.Proposals, want)
	}
}

// After a power loss, the proposals are found that were on the disk.
func TestProposalsSurvivePowerCuts(t *testing.T) {
	h := newHost(t, true)
	h.enter(0, 0, 0, paxos.Empty)
	h.append(&paxos.JournalRecords{Proposals: []ir.Proposal{proposal(1)}})
	h.awaitDisk()
	h.Abandon()
	forget(t, h.cfg.Ring)
	if saved, _, err := h.open(); err != nil || saved.Complete || proposals(saved) != "[command 1]" {
		t.Errorf("found %+v, %v", saved, err)
	}
}

// Entries that are larger than the ring are appended one after the other. The process ends before
// the last one. So the entries do not count, and the proposals do that they end.
func TestProposalsStayUntilTheirEntriesAreSaved(t *testing.T) {
	for _, enter := range []bool{false, true} {
		if wrong := endProposals(t, enter); wrong != "" {
			t.Errorf("entering a view %v: %s", enter, wrong)
		}
	}
}

func endProposals(t *testing.T, enter bool) string {
	h := newHost(t, true)
	h.enter(0, 0, 0, paxos.Empty)
	h.append(&paxos.JournalRecords{Proposals: []ir.Proposal{proposal(1)}})
	r := &paxos.JournalRecords{Entries: h.entries(0, 20, 50_000)}
	if enter {
		r.Enter = &paxos.Enter{View: h.view + 1}
	} else {
		r.Settled = []ir.ID{proposal(1).ID}
	}
	if err := h.Append(r); !errors.Is(err, ErrFull) {
		t.Fatal(err)
	}
	h.Abandon()
	saved, _, err := h.open()
	if err != nil || !saved.Complete || len(saved.Bodies) > 0 {
		t.Fatalf("%+v, %v", saved, err)
	}
	if got := proposals(saved); got != "[command 1]" {
		return "found " + got
	}
	return ""
}
