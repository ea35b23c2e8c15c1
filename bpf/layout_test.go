//go:build linux

package bpf

import (
	"bytes"
	"encoding/binary"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/btf"

	"github.com/anodekv/anode/bpf/model"
	"github.com/anodekv/anode/internal/wire"
)

// The programs read the header that Go writes. The Go struct is generated from the type information
// of the object.
func TestTheFramesHeaderIsTheSameInC(t *testing.T) {
	f := wire.Frame{Header: wire.Header{
		Kind: wire.KindAccept, Flags: wire.FlagBroadcast, Cluster: 0x1112131415161718, Shard: 0x21222324,
		View: 0x3132333435363738, Op: 0x4142434445464748, Chosen: 0x5152535455565758, Sender: 0x6162, Incarnation: 0x71727374,
	}, Body: make([]byte, 777)}
	b, err := f.Append(nil)
	if err != nil {
		t.Fatal(err)
	}
	binary.LittleEndian.PutUint64(b[56:], 0x8182838485868788)
	var got kernelFrame
	if err := binary.Read(bytes.NewReader(b), binary.LittleEndian, &got); err != nil {
		t.Fatal(err)
	}
	want := kernelFrame{
		Magic: wire.Magic, Version: wire.Version, Kind: uint8(wire.KindAccept), Flags: uint16(wire.FlagBroadcast),
		Cluster: 0x1112131415161718, Shard: 0x21222324, Length: 777, View: 0x3132333435363738, Op: 0x4142434445464748,
		Chosen: 0x5152535455565758, Sender: 0x6162, Incarnation: 0x71727374, Mac: 0x8182838485868788,
	}
	if got != want {
		t.Errorf("in C: %+v\nin Go: %+v", got, want)
	}
	if binary.Size(got) != wire.HeaderSize {
		t.Errorf("%d bytes in C, %d in Go", binary.Size(got), wire.HeaderSize)
	}
}

func TestNumbersAreTheSameInC(t *testing.T) {
	for _, c := range []struct {
		name    string
		c, here uint64
	}{
		{"Accept", uint64(kernelKindKIND_ACCEPT), uint64(wire.KindAccept)},
		{"Accepted", uint64(kernelKindKIND_ACCEPTED), uint64(wire.KindAccepted)},
		{"ReadIndexProbe", uint64(kernelKindKIND_READ_INDEX_PROBE), uint64(wire.KindReadIndexProbe)},
		{"ReadIndexReply", uint64(kernelKindKIND_READ_INDEX_REPLY), uint64(wire.KindReadIndexReply)},
		{"Propose", uint64(kernelKindKIND_PROPOSE), uint64(wire.KindPropose)},
		{"Confirm", uint64(kernelKindKIND_CONFIRM), uint64(wire.KindConfirm)},
		{"Confirmed", uint64(kernelKindKIND_CONFIRMED), uint64(wire.KindConfirmed)},
		{"Noted", uint64(kernelKindKIND_NOTED), uint64(wire.KindNoted)},
		{"CachedRead", uint64(kernelKindKIND_CACHED_READ), uint64(wire.KindCachedRead)},
		{"CachedReply", uint64(kernelKindKIND_CACHED_REPLY), uint64(wire.KindCachedReply)},
		{"cells", 64 * uint64(len(kernelTaken{}.Bits)), uint64(wire.CellMask) + 1},
		{"members", uint64(kernelLimitLIMIT_MEMBERS), wire.MaxReplicas},
		{"body", uint64(kernelLimitLIMIT_BODY), model.MaxBody},
		{"entry", uint64(kernelLimitLIMIT_ENTRY), model.MaxEntry},
		{"largest op", uint64(opMax), uint64(model.OpMax)},
		{"largest generation", uint64(genMax), model.GenerationMax},
		{"word", uint64(pack(5, 7)), uint64(model.Pack(5, 7))},
		{"fence", uint64(fencedFlag), uint64(model.Fenced)},
		{"wake on chosen", uint64(WakeOnChosen), uint64(model.WakeOnChosen)},
		{"wake never", uint64(WakeNever), uint64(model.WakeNever)},
		{"wake always", uint64(WakeAlways), uint64(model.WakeAlways)},
	} {
		if c.c != c.here {
			t.Errorf("%s: %d in C, %d in Go", c.name, c.c, c.here)
		}
	}
}

// The names and numbers of the reasons are the same in the programs, in this package and in the
// model.
func TestReasonsAreTheSameInC(t *testing.T) {
	spec, err := loadKernel()
	if err != nil {
		t.Fatal(err)
	}
	var enum *btf.Enum
	if err := spec.Types.TypeByName("reason", &enum); err != nil {
		t.Fatal(err)
	}
	if len(enum.Values) != Reasons+1 || Reasons != model.Reasons {
		t.Fatalf("%d reasons in C, %d here, %d in the model", len(enum.Values)-1, Reasons, model.Reasons)
	}
	for i, v := range enum.Values[:Reasons] {
		name := strings.ToLower(strings.TrimPrefix(v.Name, "REASON_"))
		if v.Value != uint64(i) || name != Reason(i).String() || name != model.Reason(i).String() {
			t.Errorf("reason %d is %q in C, %q here, %q in the model", i, name, Reason(i), model.Reason(i))
		}
	}
}

// The generated types have the sizes of the map values.
func TestMapValues(t *testing.T) {
	spec, err := loadKernel()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		m    *ebpf.MapSpec
		want any
	}{
		{spec.Maps[kernelMapControls], kernelControl{}},
		{spec.Maps[kernelMapConfigs], kernelConfig{}},
		{spec.Maps[kernelMapHosts6], kernelHosts{}},
		{spec.Maps[kernelMapLogs].InnerMap, kernelRecord{}},
		{spec.Maps[kernelMapCounts], kernelCounters{}},
		{spec.Maps[kernelMapTakenCells], kernelTaken{}},
		{spec.Maps[kernelMapReaders], kernelReader{}},
	} {
		if size := binary.Size(c.want); int(c.m.ValueSize) != size {
			t.Errorf("%s: values of %d bytes, %T has %d", c.m.Name, c.m.ValueSize, c.want, size)
		}
	}
	if n := spec.Maps[kernelMapConfigs].MaxEntries; n != uint32(kernelLimitLIMIT_SLOTS)*configsPerSlot {
		t.Errorf("%d records for %d slots", n, kernelLimitLIMIT_SLOTS)
	}
}

// Several CPUs and user space change the cells concurrently, so the C sources must write them by
// atomic instructions only. The tests in hammer_test.go find such races, but not reliably: a
// comparison followed by a plain store loses one update in thousands.
func TestTheProgramsWriteCellsByAtomicsAlone(t *testing.T) {
	plain := regexp.MustCompile(`(control->\w+(\[[^]]*\])?|[*)]cell|->tag|cell_word\(.*\))\s*([-+|&^]|<<|>>)?=[^=]`)
	atomics := regexp.MustCompile(`\bcompare_and_swap\(|__sync_lock_test_and_set\(&record->tag`)
	files, err := filepath.Glob("src/*.[ch]")
	if err != nil || len(files) < 10 {
		t.Fatalf("%d source files, %v", len(files), err)
	}
	swaps := 0
	for _, name := range files {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for i, line := range strings.Split(string(text), "\n") {
			if plain.MatchString(line) {
				t.Errorf("%s:%d: %s", name, i+1, line)
			}
			swaps += len(atomics.FindAllString(line, -1))
		}
	}
	// Its definition, the time, a leader's cells, and claim and tag of an entry and of a proposal.
	if swaps != 7 {
		t.Errorf("%d places swap; say here what they are", swaps)
	}
}
