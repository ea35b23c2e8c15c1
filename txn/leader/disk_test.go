package leader

import (
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// refused returns why a command is refused.
func (o *one) refused(kind wire.Kind, body []byte) txn.Refusal {
	o.replies = nil
	o.send(kind, body)
	if len(o.replies) == 0 {
		o.t.Fatalf("the command is admitted")
	}
	return o.refusal(o.replies[0])
}

func TestFullDisksTakeOnlyWhatFreesSpace(t *testing.T) {
	o := newOne(t)
	o.want(o.status(wire.KindPrepare, prepare(1, writes("p"))), txn.StatusYes, "prepare")
	o.want(o.status(wire.KindSubmit, submit(2, join(writes("a"), join(writes("b"), writes("c"))))), txn.StatusCommitted, "put")
	o.SetDiskRoom(DiskRoom{Shared: 1, Node: "n2"})
	for name, work := range map[string]txn.Work{
		"a new key":                     writes("new"),
		"an overwrite":                  writes("a"),
		"one that also deletes nothing": join(writes("a"), deletes("absent")),
	} {
		if f := o.refused(wire.KindSubmit, submit(3, work)); f.Reason != txn.ReasonOutOfMemory || !strings.Contains(f.Detail, "n2") {
			t.Errorf("%s: %+v", name, f)
		}
	}
	if f := o.refused(wire.KindPrepare, prepare(3, writes("a"))); f.Reason != txn.ReasonOutOfMemory || o.Stats().DiskFullAt != "n2" {
		t.Errorf("prepare: %+v, full at %q", f, o.Stats().DiskFullAt)
	}
	o.want(o.status(wire.KindCommit, commit(1)), txn.StatusCommitted, "a commit")
	o.want(o.status(wire.KindSubmit, submit(4, deletes("b"))), txn.StatusCommitted, "a delete")
	o.want(o.status(wire.KindSubmit, submit(5, join(writes("a"), deletes("c")))), txn.StatusCommitted, "the removal of an element")
	o.SetDiskRoom(NoDiskLimit)
	o.want(o.status(wire.KindSubmit, submit(6, writes("a"))), txn.StatusCommitted, "there is room again")
}

func TestWritesWaitForRoomThatIsComing(t *testing.T) {
	o := newOne(t)
	room := DiskRoom{Now: 1 << 20, Later: 1 << 30, Shared: 1}
	o.SetDiskRoom(room)
	if f := o.refused(wire.KindSubmit, submit(1, large("k"))); f.Reason != txn.ReasonOverloaded || o.Stats().DiskFullAt != "" {
		t.Errorf("%+v, full at %q", f, o.Stats().DiskFullAt)
	}
	if wanted := o.SetDiskRoom(room); wanted < diskCopies*txn.BasicValueBytes {
		t.Errorf("the write wants %d bytes", wanted)
	}
}

// All shards of a node see the same room, and must not each fill it.
func TestNearlyFullDisksTakeFewWritesAtOnce(t *testing.T) {
	o := newOne(t)
	o.SetDiskRoom(DiskRoom{Now: 16 << 20, Later: 16 << 20, Shared: 8})
	if n := o.admits(large("k"), 10); n != 1 {
		t.Errorf("%d writes are in flight", n)
	}
}

func TestOldVersionsGiveWayOnShortDisks(t *testing.T) {
	o := newOne(t)
	o.want(o.status(wire.KindSubmit, submit(1, large("k"))), txn.StatusCommitted, "put")
	o.want(o.status(wire.KindSubmit, submit(2, deletes("k"))), txn.StatusCommitted, "delete")
	if _, n := o.garbage.excess(o.now); n > 0 {
		t.Error("old versions go although there is room")
	}
	o.SetDiskRoom(DiskRoom{Shared: 1})
	if _, n := o.garbage.excess(o.now); n == 0 {
		t.Error("the deleted value stays")
	}
}
