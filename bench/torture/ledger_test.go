package torture

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/bench/check"
)

// newLedger returns a correct round. Shard 0 has acknowledged a put every 10 ms, and has lost those
// of the last 50 ms before a power loss at 1 s. Two transfers over shards 0 and 1 have survived.
func newLedger() *ledger {
	l := &ledger{Cuts: []int64{int64(time.Second)}, Windows: map[int]int{0: 1}, Window: 100 * time.Millisecond, Stored: map[string]string{
		"a0": `{"keys":["a0","a1"]}`, "a1": `{"keys":["a0","a1"]}`,
		"b0": `{"keys":["b0","b1"],"read":["a0"]}`, "b1": `{"keys":["b0","b1"],"read":["a0"]}`,
		accountsPart + "0": `{"balance":-2,"writer":"b0"}`, accountsPart + "1": `{"balance":2,"writer":"b0"}`,
	}}
	for i := range 110 {
		name, at := fmt.Sprint("put", i), int64(i)*int64(10*time.Millisecond)
		l.Entries = append(l.Entries, entry{Name: name, Shards: []int{0}, Outcome: check.Committed, Began: at, Returned: at + 1})
		if i < 95 || i >= 100 {
			l.Stored[name] = fmt.Sprintf(`{"keys":[%q]}`, name)
		}
	}
	return l
}

func TestLedgerAllowsTheLossWindow(t *testing.T) {
	if wrong, lost := newLedger().judge(); len(wrong) > 0 || lost != 5 {
		t.Errorf("%d are lost: %q", lost, wrong)
	}
}

func TestLedgerFindsAnomalies(t *testing.T) {
	for want, plant := range map[string]func(*ledger){
		`"b0" is there, and "b1" is not`: func(l *ledger) { delete(l.Stored, "b1") },
		`"b0" has survived "a0"`:         func(l *ledger) { delete(l.Stored, "a0"); delete(l.Stored, "a1") },
		`/0" is there, and "b0" is not`:  func(l *ledger) { delete(l.Stored, "b0"); delete(l.Stored, "b1") },
		"off by -2":                      func(l *ledger) { delete(l.Stored, accountsPart+"1") },
		`"put10" is lost, and "put21"`:   func(l *ledger) { delete(l.Stored, "put10") },
		"began after the last power cut": func(l *ledger) { delete(l.Stored, "put101") },
		"the cold starts explain 0":      func(l *ledger) { clear(l.Windows) },
		`"put94" was reported as not`:    func(l *ledger) { l.Entries[94].Outcome = check.Aborted },
		"fill 2 loss windows": func(l *ledger) {
			for i := 88; i < 95; i++ {
				delete(l.Stored, fmt.Sprint("put", i))
			}
		},
	} {
		l := newLedger()
		plant(l)
		if wrong, _ := l.judge(); !slices.ContainsFunc(wrong, func(w string) bool { return strings.Contains(w, want) }) {
			t.Errorf("%s: found %q", want, wrong)
		}
	}
}

// Plans cut the power of every subset of five nodes, at once and seconds apart.
func TestPlansDrawEveryOutage(t *testing.T) {
	subsets, met := map[int]bool{}, map[string]bool{}
	for seed := range uint64(100) {
		p := DrawPower(seed)
		met["five nodes without power cuts"] = met["five nodes without power cuts"] || Draw(seed).Nodes == 5 && Draw(seed).Shards == 5
		for number := range 8 {
			for _, o := range p.Round(number + 1).Outages {
				subset := 0
				for _, c := range o.Cuts {
					if c.Until < c.From || subset&(1<<c.Node) != 0 {
						t.Fatalf("seed %d: %+v", seed, o)
					}
					subset |= 1 << c.Node
					met["late"] = met["late"] || c.Late
				}
				subsets[subset] = true
				apart := o.Cuts[len(o.Cuts)-1].From
				met["at once"] = met["at once"] || number > 0 && len(o.Cuts) > 2 && apart == 0
				met["seconds apart"] = met["seconds apart"] || number > 0 && apart > 2*time.Second
				met["hasty"] = met["hasty"] || o.Hasty
			}
		}
	}
	if len(subsets) != 31 {
		t.Errorf("only %d subsets lose power", len(subsets))
	}
	for name, ok := range met {
		if !ok {
			t.Errorf("never drawn: %s", name)
		}
	}
}
