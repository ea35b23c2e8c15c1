package replica

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/readcache"
	"github.com/anodekv/anode/internal/wire/seal"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/paxos/fitness"
)

// NoopEngine does nothing. A test embeds it, and overrides the methods that it needs.
type NoopEngine struct{}

func (NoopEngine) Step(Instant, wire.Addr, string, wire.Frame) {}
func (NoopEngine) RefusePlaintext(wire.Addr, wire.Frame)       {}
func (NoopEngine) Tick(Instant)                                {}
func (NoopEngine) NextDeadline() wire.Time                     { return 0 }
func (NoopEngine) Ready(Instant) Ready                         { return Ready{} }
func (NoopEngine) SetRoom(func(wire.Addr, int) bool)           {}
func (NoopEngine) SetSecrets(*seal.Keys)                       {}
func (NoopEngine) SetReadCache(*readcache.Cache)               {}
func (NoopEngine) SetClaim(func(wire.Op, []byte) bool)         {}
func (NoopEngine) SetTake(func([]wire.Cell) bool)              {}
func (NoopEngine) State() State                                { return State{} }
func (NoopEngine) Standing() (wire.View, wire.Incarnation)     { return 0, 0 }
func (NoopEngine) Wall() int64                                 { return 0 }
func (NoopEngine) Membership() paxos.Membership                { return paxos.Membership{} }
func (NoopEngine) Fitness() *fitness.Member                    { return new(fitness.Member) }
func (NoopEngine) Late(Instant, wire.Duration)                 {}
func (NoopEngine) Expect(Instant, int) bool                    { return false }
func (NoopEngine) SetIdle(bool)                                {}
func (NoopEngine) Level() wire.Level                           { return 0 }
func (NoopEngine) SetPathBytes(int)                            {}
func (NoopEngine) Synced(Instant, wire.View, wire.Op)          {}
func (NoopEngine) OnDisk(Instant, wire.View, wire.Op)          {}
func (NoopEngine) DiskLags(Instant, bool)                      {}
func (NoopEngine) ArmConfig() (paxos.Arm, bool)                { return paxos.Arm{}, false }
func (NoopEngine) Acked(Instant, wire.Frame)                   {}
func (NoopEngine) Drained(Instant, wire.Time)                  {}
func (NoopEngine) Acks(to []wire.Op) (wire.Op, []wire.Op)      { return 0, to }

func (NoopEngine) RecordClaimed(func(*paxos.JournalRecords) error) error { return nil }

// NoopJournal forgets all records. A test embeds it like [NoopEngine].
type NoopJournal struct{}

func (NoopJournal) Append(*paxos.JournalRecords) error { return nil }
func (NoopJournal) OnDisk() (wire.View, wire.Op)       { return 0, 0 }
func (NoopJournal) Positions() (end, saved uint64)     { return 0, 0 }
func (NoopJournal) WriteNow()                          {}
func (NoopJournal) Lags() bool                         { return false }
func (NoopJournal) SetPinned(uint64)                   {}
