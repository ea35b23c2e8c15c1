package leader

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/times"
)

// churning returns a shard without room for versions that nobody reads.
func churning(t *testing.T) *one {
	o := keeper(t, times.DefaultRetention, 1)
	o.churn(10, func() {})
	return o
}

// churn overwrites a key and calls each, once a second.
func (o *one) churn(seconds int, each func()) {
	for range seconds {
		o.puts++
		o.logAt(txn.Timestamp(o.now), o.overwrite(o.puts, "k", 10_000))
		o.turn(wire.Second)
		each()
	}
}

func (o *one) keeps(at txn.Timestamp) bool { return o.s.Store().Horizon() <= at }

// keptBy expects that a request keeps the versions of its time for some seconds, and not for ever.
func keptBy(request func(*one)) func(*testing.T) {
	return func(t *testing.T) {
		o := churning(t)
		at := o.s.Clock()
		request(o)
		o.churn(2, func() {})
		see(o.keeps(at), "the versions stay")
		o.churn(5, func() {})
		see(!o.keeps(at), "the versions go")
	}
}

var readerStories = []story{
	{"a read of an absent key", "absent-read-keeps-nothing", keptBy(func(o *one) { o.send(wire.KindRead, enc(&txn.ReadRequest{Keys: [][]byte{[]byte("x")}})) })},
	{"a scan", "scan-keeps-nothing", keptBy(func(o *one) { o.send(wire.KindScan, enc(&txn.ScanRequest{})) })},
	{"a moment", "moment-keeps-nothing", keptBy(func(o *one) { o.submitIn(0, 1000) })},
	{"a new leader", "new-leader-collects", keptBy(func(o *one) { o.Lead(o.now, 6) })},
	{"an open transaction", "", keptBy(func(o *one) { o.send(wire.KindRead, enc(&txn.ReadRequest{Purpose: txn.PurposeKeepVersions, Age: 1})) })},
	{"a snapshot outlives the retention while it is read", "read-keeps-nothing", func(t *testing.T) {
		o := churning(t)
		at := o.s.Clock()
		read := func() { o.send(wire.KindRead, enc(&txn.ReadRequest{Time: at})) }
		read()
		o.churn(60, read)
		see(o.keeps(at), "the versions stay")
	}},
	{"a reader keeps versions while memory allows", "reader-fills-node", func(t *testing.T) {
		o := churning(t)
		at := o.s.Clock()
		remind := func() { o.send(wire.KindRead, enc(&txn.ReadRequest{Purpose: txn.PurposeKeepVersions, Time: at})) }
		remind()
		o.SetMemory(2<<20, "n")
		o.churn(40, remind)
		see(o.keeps(at), "the versions stay")
		o.churn(200, remind)
		see(o.s.Memory() < 1<<20, "they leave room")
	}},
}
