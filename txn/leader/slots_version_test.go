package leader

import (
	"strings"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/twopc"
)

func (s *movingShard) watchAfter(version wire.Op, after txn.Stamp) Reply {
	s.w.seq++
	return s.request(wire.KindWatch, &txn.WatchRequest{Nonce: s.w.seq, Select: txn.Selection{Prefix: []byte("{m}")}, After: after, Ownership: version})
}

var versionScenarios = []moveScenario{
	{"a client knows of no move", "read-of-old-version outcome-of-old-version", func(w *moving) {
		w.moveTo(w.b)
		put, prepare := w.a.submit(writes("{s}")), w.a.prepare(writes("{s}"))
		put.Ownership, prepare.Ownership = 0, 0
		for kind, m := range map[wire.Kind]any{
			wire.KindRead: &txn.ReadRequest{Keys: [][]byte{[]byte("{s}")}}, wire.KindScan: &txn.ScanRequest{CountOnly: true},
			wire.KindValidate: &txn.ValidateRequest{}, wire.KindWatch: &txn.WatchRequest{After: txn.EndOf(w.a.s.Clock())},
			wire.KindSubmit: put, wire.KindPrepare: prepare, wire.KindResolve: &twopc.Resolve{ID: tid(99)},
		} {
			why := bodyOf[txn.Refusal](w.a.request(kind, m), wire.KindRefusal)
			must(why.Reason == txn.ReasonWrongShard && strings.Contains(why.Detail, "upgrade"), "%v: %+v", kind, why)
		}
		w.a.showsAt(w.a.own().Version+1, 0, txn.ReasonNotReady.String())
	}},
	{"a refused write comes again when the slot has returned", "write-of-old-version early-at-old-version forwarded-not-logged", func(w *moving) {
		late := w.a.submit(writes("{m}a"))
		w.moveTo(w.b)
		w.moveTo(w.a)
		_, _, early := w.a.s.Foresee(&participant.Submit{Message: *late})
		must(!early, "it would get an early reply")
		w.a.Propose(w.now, wire.Addr{}, &wire.Proposal{Command: participant.Encode(wire.KindSubmit, enc(late))})
		w.a.settle()
		record, _ := w.a.s.Find(late.ID)
		must(record.Status == txn.StatusNo, "the log says %v", record.Status)
	}},
	{"a request has the right version and a foreign key", "foreign-key-written", func(w *moving) {
		w.moveTo(w.b)
		must(w.a.log(wire.KindSubmit, w.a.submit(writes("{m}a"))).Status == txn.StatusNo, "the write commits")
		read := &txn.ReadRequest{Keys: [][]byte{[]byte("{m}a")}, Ownership: w.a.own().Version}
		must(reasonOf(w.a.request(wire.KindRead, read)) == txn.ReasonWrongShard, "the read is answered")
	}},
	{"a committed write is repeated after the move", "version-before-session", func(w *moving) {
		put := w.a.submit(writes("{m}a"))
		w.a.request(wire.KindSubmit, put)
		w.moveTo(w.b)
		must(statusOf(w.a.request(wire.KindSubmit, put)) == txn.StatusCommitted, "its record does not answer")
		w.a.open()
		must(statusOf(w.a.request(wire.KindSubmit, put)) == txn.StatusExpired, "without its record it counts as refused")
	}},
	{"both shards hold the keys", "scan-shows-foreign-keys", func(w *moving) {
		w.a.write("a=1")
		scanned := txn.Work{Ranges: []txn.Range{{At: txn.After(w.b.s.Applied())}}}
		w.releaseTo(w.b)
		w.a.shows("")
		w.b.shows("")
		must(w.b.s.ReadsHold(&scanned), "a batch conflicts with a scan")
	}},
	{"a snapshot read spans a move", "past-with-present-slots purge-under-snapshot purge-leaves-horizon", func(w *moving) {
		then := w.a.write("a=1")
		w.a.write("a=2")
		w.a.cfg.History = 100 * wire.Second // old versions stay, as in a shard that is seldom written
		w.moveTo(w.b)
		border := w.a.own().Changed
		w.b.write("a=3")
		for range 5 {
			w.a.showsAt(0, then, "a=1")
			w.pass(wire.Second)
		}
		w.a.showsAt(w.a.own().Version, border, "a=2")
		w.b.showsAt(w.b.own().Version, border, "")
		w.a.showsAt(w.a.own().Version, border+1, "")
		w.b.showsAt(w.b.own().Version, border+1, "a=2")
		w.a.showsAt(0, border+1, txn.ReasonWrongShard.String())
		w.pass(3 * wire.Second)
		w.a.showsAt(0, then, txn.ReasonTooOld.String())
	}},
	{"a snapshot that nobody has read yet holds back the return of its slots", "moment-not-noted", func(w *moving) {
		w.a.write("a=1")
		then := w.a.write()
		w.moveTo(w.b)
		w.plan(w.a)
		w.pass(wire.Second)
		w.a.showsAt(0, then, "a=1")
		w.moveTo(w.a)
	}},
	{"a read before the Release keeps the keys at a full source", "purge-despite-earlier-read", func(w *moving) {
		then := w.a.write("a=1")
		w.a.SetMemory(1, "n")
		w.a.showsAt(0, then, "a=1")
		w.moveTo(w.b)
		w.pass(wire.Second)
		w.a.showsAt(0, then, "a=1")
	}},
	{"a watch spans a move", "watch-passes-border", func(w *moving) {
		start := txn.EndOf(w.a.s.Clock())
		w.a.write("a=1")
		w.moveTo(w.b)
		w.b.write("a=2")
		first := bodyOf[txn.WatchReply](w.a.watchAfter(0, start), wire.KindWatchReply)
		must(len(first.Changes) == 1 && first.Through == txn.EndOf(w.a.own().Changed), "a answers %+v", first)
		must(reasonOf(w.a.watchAfter(0, first.Through)) == txn.ReasonWrongShard, "a goes on after the border")
		second := bodyOf[txn.WatchReply](w.b.watchAfter(w.b.own().Version, start), wire.KindWatchReply)
		must(len(second.Changes) == 1 && string(second.Changes[0].Value) == "2", "b answers %+v", second)
	}},
	{"the target has forgotten the time of a saved stamp", "watch-needs-foreign-past watch-skips-own-past", func(w *moving) {
		w.moveTo(w.b)
		saved, flood := txn.EndOf(w.b.s.Clock()), func() {
			for range 1000 {
				w.a.log(wire.KindSubmit, w.a.submit(writes("{s}")))
			}
		}
		flood()
		w.moveTo(w.a)
		w.a.write("a=1")
		got := bodyOf[txn.WatchReply](w.a.watchAfter(w.a.own().Version, saved), wire.KindWatchReply)
		for got.More && len(got.Changes) == 0 { // a reply covers only a part of so short a history
			got = bodyOf[txn.WatchReply](w.a.watchAfter(w.a.own().Version, got.Through), wire.KindWatchReply)
		}
		must(len(got.Changes) == 1, "a answers %+v", got)
		flood()
		must(reasonOf(w.a.watchAfter(w.a.own().Version, saved)) == txn.ReasonTooOld, "a hides that it has forgotten a change")
	}},
}
