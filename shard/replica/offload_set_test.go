package replica_test

import (
	"errors"
	"testing"

	"github.com/anodekv/anode/shard/replica"
)

func TestOffloadsAreReadAsTheyAreWritten(t *testing.T) {
	for o := replica.NoOffloads; o <= replica.AllOffloads; o++ {
		if got, err := replica.ParseOffloads(o.String()); got != o || err != nil {
			t.Errorf("%v is read as %v, %v", o, got, err)
		}
	}
	if got, err := replica.ParseOffloads("quorum, ack"); got != replica.OffloadAck|replica.OffloadQuorum || err != nil {
		t.Errorf("quorum, ack: %v, %v", got, err)
	}
	for _, s := range []string{"", "acks", "ack,", "all,ack"} {
		if _, err := replica.ParseOffloads(s); !errors.Is(err, replica.ErrOffload) {
			t.Errorf("%q: %v", s, err)
		}
	}
}

// For a replica with a journal, the kernel acknowledges only if the entries outlive the process.
// That is so even when an operator switches all offloads on.
func TestTheKernelDoesNotAcknowledgePastAJournal(t *testing.T) {
	var j replica.NoopJournal
	for _, c := range []replica.Config{{}, {Durability: replica.Async, Journal: j}, {Durability: replica.Async, Journal: j, PinDir: "bpf"}} {
		c.Offloads, c.DatagramBytes = replica.AllOffloads, 1400
		r := replica.New(c, &listener{}, &replica.MemoryDisk{}, replica.UserSpace{})
		started := r.Offload().Wanted
		r.SetOffloads(replica.AllOffloads)
		for _, wanted := range []replica.Offloads{started, r.Offload().Wanted} {
			if wanted.Has(replica.OffloadAck) != (c.Journal == nil || c.PinDir != "") || !wanted.Has(replica.OffloadBroadcast|replica.OffloadQuorum) {
				t.Errorf("with the journal %v and the directory %q, the offloads are %v", c.Journal, c.PinDir, wanted)
			}
		}
	}
}
