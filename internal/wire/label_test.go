package wire

import "testing"

// Without keys, a frame counts in its own bootstrap only. The transport's probes use the zero Keys,
// and work with every bootstrap.
func TestLabelsKeepBootstrapsApart(t *testing.T) {
	one, other, none := Keys{}.Bootstrapped(1), Keys{}.Bootstrapped(2), Keys{}
	if !one.Open() || !one.Replica.Zero() {
		t.Error("a label counts as a key")
	}
	for _, kind := range []Kind{KindAccept, KindRead} {
		for i, c := range []struct {
			from, to Keys
			valid    bool
		}{{one, one, true}, {one, other, false}, {one, none, true}, {none, one, true}} {
			raw := (&Frame{Header: Header{Kind: kind}}).AppendHeader(nil)
			if c.from.For(kind).Seal(raw); c.to.Verify(kind, raw) != c.valid {
				t.Errorf("%v, case %d: valid is not %v", kind, i, c.valid)
			}
		}
	}
}
