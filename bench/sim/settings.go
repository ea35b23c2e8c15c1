package sim

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"math/rand"
	"slices"
	"strings"
	"time"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/seal"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/txn/leader/times"
)

// These seeds draw the settings of the nodes, in all modes. All others keep the defaults, or take
// values that bring rare situations about in a short run.
const (
	FirstWithSettings = 9_200_000
	seedsWithSettings = 100_000
)

// Each heartbeat costs processor time, so these bound the timeouts, in heartbeats. A run may wait
// for many election timeouts, in which all replicas ask each other.
const electionHeartbeats, transactionHeartbeats = 500, 3000

// Settings are the settings of the nodes that a seed has drawn from the ranges that `anode config
// check` accepts. A zero field is left as it is in other seeds. A test of that command holds the
// ranges together.
type Settings struct {
	Heartbeat, Election, Lease                     wire.Duration
	TransactionTimeout, SessionTimeout, LossWindow wire.Duration
	DriftPPM                                       int
	Window, BatchCommands                          int
	BatchBytes, DatagramBytes                      int
	WatchHistory                                   int64
	Level                                          wire.Level
	Replicas                                       int
}

// DrawSettings returns the settings of a seed, before its mode has limited them. It uses a random
// stream of its own.
func DrawSettings(seed int64) Settings {
	const minute = 60 * wire.Second
	if n := seed%otherPlan - FirstWithSettings; n < 0 || n >= seedsWithSettings {
		return Settings{}
	}
	r := rand.New(rand.NewSource(seed ^ 0x6b6e6f6273))
	usual := paxos.DefaultTiming()
	s := Settings{
		Heartbeat:          cmp.Or(sometimes(r, 2*wire.Millisecond, minute/2), usual.Heartbeat),
		TransactionTimeout: sometimes(r, 10*wire.Millisecond, minute),
		SessionTimeout:     sometimes(r, minute, 24*60*minute),
		LossWindow:         sometimes(r, 20*wire.Millisecond, minute),
		DriftPPM:           sometimes(r, 1, 100_000),
		Window:             sometimes(r, 1, 4096),
		BatchCommands:      sometimes(r, 1, 1<<20),
		DatagramBytes:      sometimes(r, 576, transport.MaxDatagram),
		WatchHistory:       sometimes[int64](r, 2<<20, 4<<30),
		Level:              sometimes(r, feature.Oldest, feature.Newest),
	}
	s.BatchBytes = sometimes(r, 256, cmp.Or(s.DatagramBytes, transport.MaxDatagram)-wire.HeaderSize)
	s.Election = cmp.Or(sometimes(r, 2*s.Heartbeat, minute), min(s.Heartbeat*(usual.Election/usual.Heartbeat), minute))
	s.Election = min(s.Election, electionHeartbeats*s.Heartbeat)
	s.TransactionTimeout = min(s.TransactionTimeout, transactionHeartbeats*s.Heartbeat)
	if s.Election > 2*s.Heartbeat {
		s.Lease = sometimes(r, 2*s.Heartbeat, s.Election-1)
	}
	if half := sometimes(r, 1, (wire.MaxReplicas+1)/2); half != 0 {
		s.Replicas = 2*half - 1
	}
	return s
}

// sometimes returns 0 in half of the calls, so that one extreme value does not hide the effect of
// all others. A quarter of the other results are at each end of the range. In between, all orders
// of magnitude are equally likely.
func sometimes[T ~int | ~int64 | ~uint16](r *rand.Rand, least, most T) T {
	switch r.Intn(8) {
	case 0:
		return least
	case 1:
		return most
	case 2, 3:
		return min(T(math.Round(float64(least)*math.Pow(float64(most)/float64(least), r.Float64()))), most)
	}
	return 0
}

// Values returns the drawn settings by their keys in a configuration file.
func (s Settings) Values() map[string]any {
	all := map[string]any{
		"heartbeat": time.Duration(s.Heartbeat), "election-timeout": time.Duration(s.Election), "lease": time.Duration(s.Lease),
		"transaction-timeout": time.Duration(s.TransactionTimeout), "session-timeout": time.Duration(s.SessionTimeout),
		"loss-window": time.Duration(s.LossWindow), "clock-drift": s.DriftPPM,
		"window": s.Window, "batch-commands": s.BatchCommands, "batch-bytes": s.BatchBytes, "datagram-bytes": s.DatagramBytes,
		"watch-history": int(s.WatchHistory), "feature-level": int(s.Level), "replicas": s.Replicas,
	}
	maps.DeleteFunc(all, func(_ string, v any) bool { return v == 0 || v == time.Duration(0) })
	return all
}

func (s Settings) String() string {
	var parts []string
	values := s.Values()
	for _, key := range slices.Sorted(maps.Keys(values)) {
		parts = append(parts, fmt.Sprint(key, ": ", values[key]))
	}
	return "{" + strings.Join(parts, ", ") + "}"
}

// Drawn reports whether the seed has drawn its settings.
func (s Settings) Drawn() bool { return s != Settings{} }

// slowColdStart is the election timeout above which a cold start takes most of a minute.
const slowColdStart = 5 * wire.Second

func (s *Settings) undrawTiming() {
	usual := paxos.DefaultTiming()
	s.Heartbeat, s.Election, s.Lease = usual.Heartbeat, usual.Election, 0
	s.TransactionTimeout = min(s.TransactionTimeout, transactionHeartbeats*s.Heartbeat)
}

// limit takes back what would make a mode too slow, or leave it without its subject.
func (m Mode) limit(s Settings, seed int64) Settings {
	if m.Power || (m.Loss || m.Lasting) && s.Replicas == 1 { // they need overlapping shards, or followers
		s.Replicas = 0
	}
	if m.Power && s.Election > slowColdStart && seed%5 != 0 { // too slow for more seeds
		s.undrawTiming()
	}
	if m.Moves { // a shard without slots stays for that long
		s.SessionTimeout = 0
	}
	if m.Lasting { // it judges times that are promised for the defaults
		if usual := paxos.DefaultTiming(); s.Heartbeat > usual.Heartbeat || s.Election > usual.Election {
			s.undrawTiming()
		}
		s.TransactionTimeout = min(s.TransactionTimeout, times.DefaultRecoverAfter)
		s.LossWindow = min(s.LossWindow, lossWindow)
	}
	return s
}

// mostReplicas bounds those of all shards, for the processor time.
const mostReplicas = 18

// drawSettings puts the settings of a seed into its plan, if it has any.
func (p *Plan) drawSettings(seed int64, m Mode) {
	s := DrawSettings(seed)
	if !s.Drawn() {
		return
	}
	s = m.limit(s, seed)
	p.Settings, p.Lease, p.Window = s, s.Lease, cmp.Or(s.Window, p.Window)
	if s.Replicas != 0 {
		p.Hosts, p.Replicas = p.Hosts-p.Replicas+s.Replicas, s.Replicas
	}
	p.Shards = min(p.Shards, mostReplicas/p.Replicas)
	room := p.datagramBytes() - wire.HeaderSize
	if s.BatchBytes != 0 || s.DatagramBytes != 0 {
		p.Batch = cmp.Or(s.BatchBytes, room)
	}
	if m.Access && p.Batch <= room { // as package server does
		p.Batch = min(p.Batch, room-seal.NodeOverhead)
	}
	p.distance = p.shorten(p.distance)
}

func (p Plan) datagramBytes() int { return cmp.Or(p.Settings.DatagramBytes, datagramBytes) }

func (p Plan) lossWindow() wire.Duration { return cmp.Or(p.Settings.LossWindow, lossWindow) }
