package replica_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/replica"
)

// positioned is a journal with one record, which its disk has if saved is 1.
type positioned struct {
	replica.NoopJournal
	saved uint64
}

func (j *positioned) Positions() (end, saved uint64) { return 1, j.saved }

func TestHeldRepliesEndWithTheirMembers(t *testing.T) {
	if wrong := heldOverAChange(t); wrong != "" {
		t.Error(wrong)
	}
}

func heldOverAChange(t *testing.T) string {
	for want, members := range []*paxos.Membership{{Epoch: 1, Names: []string{"c", "b", "d"}}, nil} {
		n := &named{members: paxos.Membership{Names: []string{"a", "b", "c"}, Self: 2}}
		j, out := &positioned{}, &post{}
		cfg := replica.Config{Name: "c", Nodes: nodesAt(0, 1, 2, 3), Durability: replica.Sync, Journal: j, DatagramBytes: 1400}
		r := replica.New(cfg, n, &replica.MemoryDisk{}, replica.UserSpace{})
		for _, ready := range []replica.Ready{{Replies: []replica.Reply{{To: at(0, 9), Kind: wire.KindNoted}}}, {Members: members}} {
			n.next = ready
			if err := r.Step(replica.Instant{}, nil, out); err != nil {
				t.Fatal(err)
			}
			j.saved = 1
		}
		if len(out.sent) != want {
			return fmt.Sprintf("%d replies with the new members %v", len(out.sent), members)
		}
	}
	return ""
}

// limitedKernel notes until when it may acknowledge.
type limitedKernel struct{ kernel }

func (k limitedKernel) AckUntil(t wire.Time) { k.note(fmt.Sprint("until ", int64(t))) }

func TestWithSyncTheKernelOnlyConfirms(t *testing.T) {
	if wrong := armWithSync(t); wrong != "" {
		t.Error(wrong)
	}
}

func armWithSync(t *testing.T) string {
	f := &follower{}
	cfg := replica.Config{Durability: replica.Sync, Journal: notingJournal{f: f}, Offloads: replica.AllOffloads, DatagramBytes: 1400}
	r := replica.New(cfg, f, &replica.MemoryDisk{}, limitedKernel{kernel{follower: f}})
	if err := r.Step(replica.Instant{Now: 1000}, nil, &post{}); err != nil {
		t.Fatal(err)
	}
	if !f.claim(1, nil) || !slices.Equal(f.steps, []string{"until 1", "arm"}) {
		return fmt.Sprint(f.steps)
	}
	return ""
}
