package paxos

import (
	"encoding/binary"
	"fmt"
	"reflect"
	"strconv"
	"testing"

	"github.com/cespare/xxhash/v2"

	"github.com/anodekv/anode/internal/wire"
)

// Every message has a visible effect: it changes the core, causes a message, or is counted under a
// reason. The groups run through random faults.
func TestSlowEveryIgnoredMessageIsCounted(t *testing.T) {
	silent := map[string]int{}
	var counted Ignored
	steps := 0
	for seed := int64(1); seed <= 4; seed++ {
		e := newExplorer(seed)
		e.watch = func(h *host, f *wire.Frame, step func()) {
			e.now += wire.Time(wire.Microsecond) // so that receiving something at this time is a change, also with slow clocks
			before, ignored, status := digest(h.core), h.core.ignored, h.core.status
			step()
			steps++
			if h.core.ignored == ignored && digest(h.core) == before {
				silent[fmt.Sprintf("%v of view %v at a replica that is %v in view %v", f.Kind, viewName(f.View), status, viewName(h.core.promised))]++
			}
			for reason := range counted {
				counted[reason] += h.core.ignored[reason] - ignored[reason]
			}
		}
		if err := e.run(); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
	for what, n := range silent {
		t.Errorf("%d times nothing came of a %s, and nothing was counted", n, what)
	}
	met := 0
	for reason, n := range counted {
		if n > 0 {
			met++
		}
		t.Logf("%8d %v", n, Reason(reason))
	}
	if met < 9 {
		t.Errorf("only %d reasons were met in %d messages", met, steps)
	}
}

// All reasons have different names.
func TestReasonsHaveNames(t *testing.T) {
	names := map[string]Reason{}
	for r := range reasons {
		if other, twice := names[r.String()]; twice || r.String() == "" {
			t.Errorf("reason %d is called %q, as %d is", r, r, other)
		}
		names[r.String()] = r
	}
}

// digest returns a hash of everything in a core but the time, the current message, and the counts
// of ignored messages.
func digest(c *Core) uint64 {
	h := xxhash.New()
	v := reflect.ValueOf(c).Elem()
	for i := range v.NumField() {
		switch v.Type().Field(i).Name {
		case "now", "in", "ignored", "cfg", "owned":
		default:
			describeValue(h, v.Field(i))
		}
	}
	return h.Sum64()
}

// describeValue writes a value, and what its pointers refer to.
func describeValue(w *xxhash.Digest, v reflect.Value) {
	if v.Type() == reflect.TypeFor[oplog]() { // one message only extends or replaces it
		fmt.Fprintf(w, "%v,%v,%d;", v.FieldByName("base"), v.FieldByName("chosen"), v.FieldByName("bodies").Len())
		return
	}
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		if v.IsNil() {
			_, _ = w.WriteString("nil")
			return
		}
		describeValue(w, v.Elem())
	case reflect.Struct:
		for i := range v.NumField() {
			describeValue(w, v.Field(i))
		}
	case reflect.Slice, reflect.Array:
		describeNumber(w, uint64(v.Len()))
		if v.Type().Elem().Kind() == reflect.Uint8 && v.Kind() == reflect.Slice {
			_, _ = w.Write(v.Bytes())
			return
		}
		for i := range v.Len() {
			describeValue(w, v.Index(i))
		}
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		describeNumber(w, uint64(v.Int()))
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		describeNumber(w, v.Uint())
	case reflect.Bool:
		_, _ = w.WriteString(strconv.FormatBool(v.Bool()))
	default:
		fmt.Fprintf(w, "%v;", v)
	}
}

// describeNumber is several times faster than package fmt.
func describeNumber(w *xxhash.Digest, n uint64) {
	var b [8]byte
	binary.LittleEndian.PutUint64(b[:], n)
	_, _ = w.Write(b[:])
}
