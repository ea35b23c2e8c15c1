package paxos

import (
	"fmt"
	"strings"

	"github.com/anodekv/anode/internal/wire"
)

// describe formats a frame for scenarios.
func describe(from, to ReplicaID, f *wire.Frame) string {
	receiver := fmt.Sprint(uint16(to))
	if to == Everyone {
		receiver = "all"
	}
	return fmt.Sprintf("%d->%s %v %s", from, receiver, f.Kind, content(f))
}

func content(f *wire.Frame) string {
	if f.Kind == wire.KindForward {
		return fmt.Sprintf("v%s %s", viewName(f.View), f.Body)
	}
	body, err := decoded(f)
	if err != nil {
		return err.Error()
	}
	switch b := body.(type) {
	case *Batch:
		return fmt.Sprintf("v%s op %d chosen %d %s", viewName(f.View), opName(f.Op), opName(f.Chosen), commands(f.Body))
	case *notice:
		return fmt.Sprintf("v%s %v in %v, last %d chosen %d", viewName(f.View), b.Status, b.Names, opName(f.Op), opName(f.Chosen))
	case *Heartbeat:
		return fmt.Sprintf("v%s last %d chosen %d nonce %d", viewName(f.View), opName(f.Op), opName(f.Chosen), b.Nonce)
	case *Echo:
		return fmt.Sprintf("v%s last %d nonce %d", viewName(f.View), opName(f.Op), b.Nonce)
	case *Answer:
		if b.HasLeader {
			return fmt.Sprintf("v%s has a leader", viewName(f.View))
		}
		return fmt.Sprintf("v%s has no leader", viewName(f.View))
	case *ViewChange:
		line := fmt.Sprintf("v%s holds %d ops of v%s, chosen %d", viewName(f.View), opName(f.Op), viewName(b.LastNormal), opName(f.Chosen))
		if len(b.Proposals) > 0 {
			line += fmt.Sprintf(", has recorded %s", b.Proposals)
		}
		return line
	case *NewView:
		return fmt.Sprintf("v%s begins with %d ops", viewName(f.View), opName(f.Op))
	case *Fetch:
		if b.At != 0 {
			return fmt.Sprintf("v%s above op %d, snapshot of op %d from %d", viewName(f.View), opName(f.Op), b.At, b.Offset)
		}
		return fmt.Sprintf("v%s above op %d", viewName(f.View), opName(f.Op))
	case *Entries:
		return fmt.Sprintf("v%s after op %d %s", viewName(f.View), opName(f.Op), bodies(b.Bodies))
	case *Form:
		return fmt.Sprintf("from %s", formationName(&b.Formation))
	case *FormReply:
		return fmt.Sprintf("%v, %s", b.Status, formationName(&b.Formation))
	case *SnapshotChunk:
		line := fmt.Sprintf("v%s of op %d, %d bytes from %d", viewName(f.View), opName(f.Op), len(b.Data), b.Offset)
		if b.Last {
			line += ", the last"
		}
		return line
	case *RecoverReply:
		return fmt.Sprintf("v%s last %d chosen %d", viewName(f.View), opName(f.Op), opName(f.Chosen))
	case nil:
		if f.Kind == wire.KindReadIndexProbe || f.Kind == wire.KindReadIndexReply {
			return fmt.Sprintf("v%s nonce %d", viewName(f.View), f.Chosen)
		}
	case *Ask, *Suspect, *Recover:
		return fmt.Sprintf("v%s", viewName(f.View))
	}
	return fmt.Sprintf("v%s op %d", viewName(f.View), opName(f.Op))
}

func decoded(f *wire.Frame) (any, error) {
	if f.Kind == wire.KindAccepted || f.Kind == wire.KindGap || f.Kind == wire.KindReadIndexProbe || f.Kind == wire.KindReadIndexReply {
		return nil, nil
	}
	return wire.DecodeBody(f.Kind, f.Body)
}

func bodies(entries [][]byte) string {
	var all []string
	for _, b := range entries {
		all = append(all, commands(b))
	}
	return strings.Join(all, " ")
}

// summary describes a replica in one line.
func (h *host) summary() string {
	if h.core == nil && h.entries.members != nil && h.disk.Incarnation == 0 {
		return fmt.Sprintf("%d has no replica", h.id)
	}
	if h.core == nil {
		return fmt.Sprintf("%d is down, promised view %s", h.id, viewName(h.disk.View))
	}
	s := h.core.State()
	line := fmt.Sprintf("%d %v v%s", h.id, s.Status, viewName(s.Promised))
	if s.Status == Forming {
		return fmt.Sprintf("%d forming: %s", h.id, formationName(&h.disk.Formation)) + h.membership()
	}
	if s.Status == Learning {
		line = fmt.Sprintf("%d learning", h.id)
	} else if s.LastNormal != s.Promised {
		line += fmt.Sprintf(" (log of v%s)", viewName(s.LastNormal))
	}
	line += fmt.Sprintf(": last %d, chosen %d", opName(s.Last), opName(s.Chosen))
	switch {
	case s.Lost:
		line += ", says that the group is lost"
	case s.Role.Serving:
		line += ", serves"
	case h.core.leads() && h.core.lead.silent:
		line += ", leads in silence"
	case h.core.leads():
		line += ", leads"
	}
	return line + h.membership()
}
