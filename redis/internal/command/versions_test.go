package command

import (
	"context"
	"errors"
	"testing"

	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/redis/internal/encoding"
)

// versionScenario is work after which no shard needs to keep old versions. It begins with a
// collection whose root is deleted.
type versionScenario struct {
	name    string
	mutants []string
	play    func(h *harness, cl *cleaner, deleted encoding.ID)
}

var versionScenarios = []versionScenario{
	{"a scan", []string{"redis-scan-keeps-versions"}, func(h *harness, _ *cleaner, _ encoding.ID) {
		h.do("scan 0")
	}},
	{"a clean-up", []string{"verdict-keeps-versions", "pages-keep-versions"}, func(h *harness, cl *cleaner, _ encoding.ID) {
		h.must(cl.pass(h.t.Context()))
		h.wantStored(0, 0)
	}},
	{"a clean-up that fails", []string{"failure-keeps-versions"}, func(h *harness, cl *cleaner, id encoding.ID) {
		dead := errors.New("a shard is dead")
		cl.repairs.generations = func(context.Context) (string, error) {
			cl.repairs.generations = func(context.Context) (string, error) { return "", dead }
			return "first", nil
		}
		if _, err := cl.condemn(h.t.Context(), []encoding.ID{id}); !errors.Is(err, dead) {
			h.t.Fatalf("got %v, want %v", err, dead)
		}
	}},
	{"a cut that another cleaner has freed", []string{"cut-keeps-versions"}, func(h *harness, cl *cleaner, id encoding.ID) {
		h.must(cl.freeCut(h.t.Context(), "absent", id, encoding.AtIndex(0), encoding.AtIndex(1)))
	}},
	{"a cut of a deleted list", []string{"rootless-cut-keeps-versions"}, func(h *harness, cl *cleaner, id encoding.ID) {
		absent := []string{id.Elements() + encoding.AtIndex(9)}
		if err := cl.deleteOutside(h.t.Context(), id, "l", absent); !errors.Is(err, errNoRoot) {
			h.t.Fatalf("got %v, want %v", err, errNoRoot)
		}
	}},
}

func (s versionScenario) run(h *harness) (wrong string) {
	h.must(h.db.Delete(h.t.Context(), electionKey))
	h.run("rpush l a")
	value, err := h.db.Get(h.t.Context(), "l")
	h.must(err)
	root, _ := encoding.DecodeRoot(value)
	h.run("del l")

	before := extra.Of(h.db).Readers()
	s.play(h, newCleaner(h.Store), root.ID)
	if extra.Of(h.db).Readers() > before {
		return "a reader has outlived " + s.name
	}
	return ""
}

func versionsBetweenRanges(h *harness) (wrong string) {
	before := extra.Of(h.db).Readers()
	c := &call{store: h.Store, ctx: h.t.Context()}
	_, done := c.scanner()
	defer done()
	if extra.Of(h.db).Readers() <= before {
		return "no versions are kept for the next range of a scan"
	}
	return ""
}

func TestVersionsAreKeptOnlyWhileTheyAreNeeded(t *testing.T) {
	h := start(t)
	for _, s := range versionScenarios {
		if wrong := s.run(h); wrong != "" {
			t.Error(wrong)
		}
	}
	if wrong := versionsBetweenRanges(h); wrong != "" {
		t.Error(wrong)
	}
}
