package pathmtu

import (
	"testing"

	"github.com/anodekv/anode/internal/transport/times"
	"github.com/anodekv/anode/internal/wire"
)

func TestGSOBatchesAreUsedOnlyWhileTheirProbesArrive(t *testing.T) {
	l := newLink(1472, 1472)
	for _, fate := range []string{"lost", "whole", "refused", "whole", "cut short", "whole", "unanswered", "whole", "lost"} {
		l.deaf = fate == "unanswered"
		l.sender.cfg.SendGSOBatch = func(to wire.Addr, gsoBatch []byte, each int) bool {
			if fate == "whole" || fate == "cut short" {
				l.send(to, gsoBatch[:each])
			}
			if fate == "whole" {
				l.send(to, gsoBatch[each:])
			}
			return fate != "refused"
		}
		if l.busy(wire.Second); l.deaf {
			l.busy(times.KnownSilentAfter)
		}
		if got := l.sender.GSOBatches(l.now, there); got != (fate == "whole") {
			t.Errorf("trains that are %s are used: %v", fate, got)
		}
	}
}

func TestOneRefusedProbeEndsGSOBatches(t *testing.T) {
	l := newLink(1472, 1472)
	l.busy(wire.Second)
	p := l.sender.find(there)
	p.gsoBatches.arrive = true
	l.sender.cfg.SendGSOBatch = func(wire.Addr, []byte, int) bool { return false }
	if l.sender.probeGSOBatches(p); l.sender.GSOBatches(l.now, there) {
		t.Error("trains are still used")
	}
}
