package pathmtu

import (
	"testing"

	"github.com/anodekv/anode/internal/paxos/transport/times"
	"github.com/anodekv/anode/paxos/wire"
)

func TestTrainsAreUsedOnlyWhileTheirProbesArrive(t *testing.T) {
	l := newLink(1472, 1472)
	for _, fate := range []string{"lost", "whole", "refused", "whole", "cut short", "whole", "unanswered", "whole", "lost"} {
		l.deaf = fate == "unanswered"
		l.sender.cfg.SendTrain = func(to wire.Addr, train []byte, each int) bool {
			if fate == "whole" || fate == "cut short" {
				l.send(to, train[:each])
			}
			if fate == "whole" {
				l.send(to, train[each:])
			}
			return fate != "refused"
		}
		if l.busy(wire.Second); l.deaf {
			l.busy(times.ReplacedAfter)
		}
		if got := l.sender.Trains(l.now, there); got != (fate == "whole") {
			t.Errorf("trains that are %s are used: %v", fate, got)
		}
	}
}

func TestOneRefusedProbeEndsTrains(t *testing.T) {
	l := newLink(1472, 1472)
	l.busy(wire.Second)
	p := l.sender.find(there)
	p.trains.arrive = true
	l.sender.cfg.SendTrain = func(wire.Addr, []byte, int) bool { return false }
	if l.sender.probeTrains(p); l.sender.Trains(l.now, there) {
		t.Error("trains are still used")
	}
}
