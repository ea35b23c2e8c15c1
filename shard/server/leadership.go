package server

import (
	"context"
	"log/slog"
	"os"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos/fitness"
	"github.com/anodekv/anode/shard/hosting"
	"github.com/anodekv/anode/shard/process"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/shard/status"
)

const (
	// measureEvery is how often a node measures its processor time.
	measureEvery = 500 * time.Millisecond
	// The status has the last keptHandovers of a node, for handoverShown.
	keptHandovers = 8
	handoverShown = 10 * wire.Duration(time.Minute)
)

// watchProcessor measures the processor time of the node until it stops. With urgent news it
// wakes the keeper, which tells the replicas and may give away a shard.
func watchProcessor(run context.Context, p *hosting.Processor, keeper chan struct{}) {
	meter := process.ProcessorMeter{Root: os.DirFS("/")}
	for ; run.Err() == nil; wait.Sleep(run, measureEvery) {
		c, ok := meter.Measure(time.Now(), time.Duration(replica.ProcessorTime()), runtime.GOMAXPROCS(0))
		load := fitness.Load{Cores: millicores(c.Limit), Used: millicores(c.Used), Spare: millicores(c.Spare)}
		if ok && p.Add(hosting.Sample{Load: load, Waited: millicores(c.Waited)}) {
			wait.Wake(keeper)
		}
	}
}

func millicores(cores float64) fitness.Millicores { return fitness.Millicores(1000 * cores) }

// handovers has the last shards whose leadership the node has transferred by its own decision.
type handovers struct {
	mu   sync.Mutex
	last []hosting.Handover
}

// add logs and records a transfer of leadership.
func (h *handovers) add(log *slog.Logger, m hosting.Handover) {
	log.Info("the node has transferred the leadership", "shard", uint32(m.Shard), "to", m.To, "reason", string(m.Why))
	h.mu.Lock()
	defer h.mu.Unlock()
	h.last = append(h.last[max(len(h.last)-keptHandovers+1, 0):], m)
}

// describe returns the recent ones that the load has caused. An operator expects the others.
func (h *handovers) describe(now wire.Time) (all []status.Handover) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, m := range slices.Backward(h.last) {
		if ago := now.Sub(m.At); ago < handoverShown && m.ByLoad() {
			all = append(all, status.Handover{Shard: uint32(m.Shard), To: m.To, Why: string(m.Why), Ago: ago})
		}
	}
	return all
}
