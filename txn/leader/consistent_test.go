package leader

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/twopc"
)

// written returns the timestamps from which a read, a shared read, a page and a count of a key say
// that they are true.
func (o *one) written(key string) (all [4]txn.Timestamp) {
	for i, shared := range []bool{false, true} {
		r := bodyOf[txn.ReadReply](o.do(wire.KindRead, enc(&txn.ReadRequest{Nonce: 1, Keys: [][]byte{[]byte(key)}, Shared: shared})), wire.KindReadReply)
		page, _ := o.scan(txn.ScanRequest{Start: []byte(key), End: txn.NextKey([]byte(key)), CountOnly: shared})
		must(r.Clock == o.s.Clock() && page.Clock == r.Clock, "the clocks %d and %d, at %d", r.Clock, page.Clock, o.s.Clock())
		all[2*i], all[2*i+1] = r.Written, page.Written
	}
	return all
}

func (o *one) wantWritten(key string, want txn.Timestamp) {
	got := o.written(key)
	must(got == [4]txn.Timestamp{want, want, want, want}, "%q was written at %v, want %d", key, got, want)
}

// commitAt commits work at a time.
func (o *one) commitAt(time txn.Timestamp, work txn.Work) {
	o.puts++
	o.logAt(time, participant.Encode(wire.KindSubmit, submit(1_000_000+o.puts, work)))
}

func (o *one) collectBelow(time txn.Timestamp) {
	o.log(participant.Encode(wire.KindCollect, enc(&twopc.Collect{Below: time})))
}

// interim returns the answer to an interim validation.
func (o *one) interim(q txn.ValidateRequest) txn.ValidateReply {
	o.puts++
	q.Nonce, q.Interim = o.puts, true
	o.replies, o.tickets = nil, nil
	o.send(wire.KindValidate, enc(&q))
	must(len(o.replies) == 0, "an answer without a read-index round")
	o.Confirmed(o.tickets[0])
	o.Tick(o.now)
	o.takeReady()
	o.flush()
	must(len(o.replies) == 1, "%d answers", len(o.replies))
	return bodyOf[txn.ValidateReply](o.replies[0], wire.KindValidateReply)
}

func (o *one) wantUntil(work txn.Work, want txn.Timestamp) {
	r := o.interim(txn.ValidateRequest{Work: work, Until: true})
	must(r.Valid && r.Clock == want, "%+v, want the time %d", r, want)
}

// consistentScenarios are the leader's rules of consistent reads, with their mutants.
var consistentScenarios = []struct {
	name, mutants string
	play          func(*testing.T, *moving)
}{
	{"answers name the last write", "read-has-no-time shared-read-has-no-time page-has-no-time count-has-no-time absence-forgets-tombstone absence-forgets-horizon page-forgets-horizon", func(t *testing.T, _ *moving) {
		o := newOne(t)
		o.commitAt(100, writes("k"))
		o.commitAt(200, writes("other"))
		o.wantWritten("k", 100)
		o.wantWritten("absent", 0)
		o.commitAt(300, deletes("k"))
		o.commitAt(400, writes("other"))
		o.wantWritten("k", 300)
		o.collectBelow(350)
		o.wantWritten("k", 350)
	}},
	{"an absent key may have been deleted before a move", "absence-forgets-move", func(_ *testing.T, w *moving) {
		w.moveTo(w.b)
		moved := w.b.own().Changed
		written := participant.PresentOf(&w.b.s.Reader, []byte("{m}absent")).Written
		must(moved > w.b.s.Store().Horizon() && written == moved, "written at %d, moved at %d", written, moved)
	}},
	{"an interim validation keeps the reservation", "interim-ends-reservation", func(t *testing.T, _ *moving) {
		o := newTurns(t)
		o.queue(2)
		r := o.interim(txn.ValidateRequest{Work: o.saw("a")})
		o.answered()
		o.update("a")
		o.answered(2)
		must(r.Valid && o.wrong == "", "%+v: %s", r, o.wrong)
	}},
	{"it fails at a write lock", "", func(t *testing.T, _ *moving) {
		o := newOne(t)
		reads := o.saw("k")
		o.log(participant.Encode(wire.KindPrepare, prepare(5, writes("k"))))
		must(!o.interim(txn.ValidateRequest{Work: reads}).Valid, "it is valid")
	}},
	{"it moves the clock, unless that is too far", "interim-awaits-no-clock interim-awaits-any-clock", func(t *testing.T, _ *moving) {
		o := newOne(t)
		for _, after := range []txn.Timestamp{1000, 2000} { // without a pause between them
			r := o.interim(txn.ValidateRequest{Work: o.saw("k"), After: after})
			must(r.Valid && r.Clock >= after, "%+v", r)
		}
		before := o.s.Applied()
		r := o.interim(txn.ValidateRequest{Work: o.saw("k"), After: 2 * participant.MaxAhead})
		must(r.Valid && o.s.Applied() == before, "%+v", r)
	}},
	{"reads were true until their first change", "until-last-change until-ignores-locks until-ignores-collected until-first-key-of-range", func(t *testing.T, _ *moving) {
		o := newOne(t)
		o.commitAt(100, writes("a", "k"))
		found, absent, scanned, untouched := o.saw("k"), o.saw("m"), o.scanned("a", "n"), join(o.saw("x"), o.scanned("y", "z"))
		for i := range txn.Timestamp(100) {
			o.commitAt(200+i, writes("k"))
		}
		o.commitAt(400, writes("a", "m"))
		o.commitAt(500, deletes("m"))
		o.wantUntil(found, 199)
		o.wantUntil(absent, 399)
		o.wantUntil(scanned, 199)
		o.wantUntil(untouched, 500)
		for i, key := range []string{"x", "yy"} {
			o.logAt(txn.Timestamp(600+100*i), participant.Encode(wire.KindPrepare, prepare(uint64(5+i), writes(key))))
		}
		o.wantUntil(txn.Work{Reads: untouched.Reads}, 599)
		o.wantUntil(txn.Work{Ranges: untouched.Ranges}, 699)
		o.collectBelow(250)
		o.wantUntil(found, 0)
		o.wantUntil(scanned, 0)
		o.wantUntil(absent, 399)
		o.collectBelow(550)
		o.wantUntil(absent, 0)
	}},
}

func playConsistent(t *testing.T, play func(*testing.T, *moving)) string {
	return playMove(func(w *moving) { play(t, w) })
}

func TestConsistentReads(t *testing.T) {
	for _, s := range consistentScenarios {
		if wrong := playConsistent(t, s.play); wrong != "" {
			t.Errorf("%s: %s", s.name, wrong)
		}
	}
}
