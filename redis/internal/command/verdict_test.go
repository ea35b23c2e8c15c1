package command

import (
	"context"
	"strings"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/redis/internal/encoding"
)

// lossScenario begins with the set "old" and a cleaner that has worked before. It returns the key
// that must still have the members. Its name is that of the mutant that it catches.
type lossScenario func(l *loss) (key string)

type loss struct {
	*harness
	cleaner *cleaner
	id      encoding.ID
	root    []byte
}

// loseData tells the cleaner that a shard has a new generation.
func (l *loss) loseData() {
	l.cleaner.repairs.generations = func(context.Context) (string, error) { return "later", nil }
}

// bringBack writes a key, as an older copy of its shard or a restore would.
func (l *loss) bringBack(key string, value []byte) { l.must(l.db.Put(l.t.Context(), key, value)) }

func (l *loss) pass() { l.must(l.cleaner.pass(l.t.Context())) }

var lossScenarios = map[string]lossScenario{
	"clean-up-ignores-loss": func(l *loss) string {
		l.run("rename old new", "move new 1")
		l.loseData()
		l.bringBack(l.id.Owner(), []byte("old"))
		l.selected = 1
		return "new"
	},
	"clean-up-ignores-restore": func(l *loss) string {
		l.run("rename old new")
		l.bringBack(restoredKey, []byte("1"))
		l.bringBack(l.id.Owner(), []byte("old"))
		return "new"
	},
	"clean-up-ignores-twins": func(l *loss) string {
		l.run("rename old new")
		l.loseData()
		l.bringBack(l.id.Owner(), []byte("old"))
		l.bringBack("old", l.root)
		l.run("sadd other a", "del other")
		l.pass()
		l.run("del old")
		return "new"
	},
	"clean-up-keeps-verdict": func(l *loss) string {
		l.run("del old")
		verdicts, err := l.cleaner.condemn(l.t.Context(), []encoding.ID{l.id})
		if l.must(err); len(verdicts) != 1 {
			l.t.Fatal("a deleted set is not condemned")
		}
		l.must(l.db.Delete(l.t.Context(), l.id.Owner()))
		l.bringBack("old", l.root)
		l.bringBack(l.id.Owner(), []byte("old"))
		l.must(l.cleaner.free(l.t.Context(), verdicts[l.id], client.ScanOptions{Prefix: l.id.Elements()}))
		return "old"
	},
	"clean-up-renews-after-loss": func(l *loss) string {
		l.run("del old")
		verdicts, err := l.cleaner.condemn(l.t.Context(), []encoding.ID{l.id})
		l.must(err)
		l.loseData()
		l.bringBack(l.id.Elements(), nil) // like a loss, this ends the read of an absent key
		l.must(l.db.Delete(l.t.Context(), l.id.Elements()))
		l.bringBack("old", l.root)
		l.must(l.cleaner.free(l.t.Context(), verdicts[l.id], client.ScanOptions{Prefix: l.id.Elements()}))
		return "old"
	},
}

// run returns what is wrong.
func (play lossScenario) run(h *harness) (wrong string) {
	h.selected = 0
	l := &loss{harness: h, cleaner: newCleaner(h.Store)}
	h.must(h.db.Delete(h.t.Context(), electionKey))
	h.must(h.db.Delete(h.t.Context(), restoredKey))
	h.run("flushall", "sadd old a b", "sadd other a", "del other")
	l.pass()
	var err error
	l.root, err = h.db.Get(h.t.Context(), "old")
	h.must(err)
	root, _ := encoding.DecodeRoot(l.root)
	l.id = root.ID

	key := play(l)
	l.pass()
	if got := strings.Join(h.do("smembers "+key), " "); got != "a b" {
		return "the set has the members [" + got + "]"
	}
	h.run("del " + key)
	l.pass()
	h.wantStored(0, 0)
	return ""
}

func TestTheCleanUpSparesLiveCollectionsAfterALoss(t *testing.T) {
	h := start(t)
	for name, play := range lossScenarios {
		if wrong := play.run(h); wrong != "" {
			t.Errorf("%s: %s", name, wrong)
		}
	}
}

func TestOneRepairServesAllCleaners(t *testing.T) {
	h := start(t)
	h.run("sadd s a", "del s")
	h.must(newCleaner(h.Store).pass(t.Context()))
	history, repaired, err := newCleaner(h.Store).history(t.Context())
	if err != nil || !repaired || strings.Trim(history, "0123456789.") != " " {
		t.Errorf("%q, %v, %v", history, repaired, err)
	}
}
