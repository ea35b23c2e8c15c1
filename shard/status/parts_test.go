package status_test

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/status"
)

const limit = 1336

func node(replicas int) *status.Node {
	n := &status.Node{Name: "n1", Age: 5, Durability: "async", Data: 1 << 30, DataLimit: 1 << 40}
	n.Problems = []status.Problem{{Cause: "silent", Severity: "warning", Shard: -1, Member: "n2", For: 7, Text: strings.Repeat("text ", 50)}}
	n.Silences = []status.Silence{{Member: "n2", For: 8}}
	for i := range replicas {
		n.Replicas = append(n.Replicas, status.Replica{
			Shard: uint32(i), Status: "normal", View: 1 << 50, Led: true,
			Missing: []status.Member{{Replica: 2, Status: "silent", For: 9}}, Keys: 1 << 20,
			Traffic: status.Traffic{Reads: []uint64{1 << 40, 5},
				Contended: []status.Contended{{Key: []byte(fmt.Sprint("key", i)), PerMinute: 3}}},
		})
	}
	return n
}

// The parts arrive in any order, and some of them twice.
func TestPartsComeTogether(t *testing.T) {
	for _, replicas := range []int{0, 1, 100, 500} {
		n := node(replicas)
		parts := status.Split(n, limit)
		for i := range parts {
			if size := len(status.ReplyBody.Append(nil, &parts[i])); size > limit {
				t.Fatalf("a part takes %d bytes", size)
			}
		}
		var c status.Collector
		last := parts[0]
		rest := append(parts[1:len(parts):len(parts)], parts[1:]...)
		rand.Shuffle(len(rest), func(i, j int) { rest[i], rest[j] = rest[j], rest[i] })
		for i := range rest {
			if early, err := c.Add(&rest[i]); early != nil || err != nil {
				t.Fatalf("before the last part: %v, %v", early, err)
			}
		}
		got, err := c.Add(&last)
		if err != nil || !reflect.DeepEqual(got, n) {
			t.Errorf("%d replicas, %d parts: %v\n got %+v\nwant %+v", replicas, len(parts), err, got, n)
		}
	}
}

// A node with too many replicas reports the first ones.
func TestTheAnswerIsBounded(t *testing.T) {
	n := node(5000)
	parts := status.Split(n, limit)
	if len(parts) > status.MaxParts {
		t.Fatalf("%d parts", len(parts))
	}
	var c status.Collector
	var got *status.Node
	for i := range parts {
		var err error
		if got, err = c.Add(&parts[i]); err != nil {
			t.Fatal(err)
		}
	}
	if got == nil || len(got.Replicas) < 300 ||
		!reflect.DeepEqual(got.Replicas[299], n.Replicas[299]) || len(n.Replicas) != 5000 {
		t.Errorf("%+v", got)
	}
}

func TestPartsThatDoNotFitTogether(t *testing.T) {
	for name, parts := range map[string][]status.Reply{
		"none":           {{}},
		"beyond the end": {{Part: 2, Parts: 2}},
		"too many":       {{Parts: status.MaxParts + 1}},
		"another answer": {{Parts: 2}, {Part: 1, Parts: 3}},
		"no status":      {{Parts: 1, Bytes: []byte("?")}},
	} {
		var c status.Collector
		var err error
		for i := range parts {
			_, err = c.Add(&parts[i])
		}
		if err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}

// FuzzCollector passes any bytes as the parts of an answer. What is accepted can be encoded again.
func FuzzCollector(f *testing.F) {
	for _, p := range status.Split(node(2), limit) {
		f.Add(p.Bytes, p.Parts, uint16(0))
	}
	f.Add([]byte{0x90}, uint16(2), uint16(1))
	f.Fuzz(func(t *testing.T, b []byte, parts, first uint16) {
		var c status.Collector
		for i := range min(parts, status.MaxParts+1) {
			at := len(b) / int(parts) * int(i)
			end := at + len(b)/int(parts)
			if i == parts-1 {
				end = len(b)
			}
			n, err := c.Add(&status.Reply{Part: i ^ first, Parts: parts, Bytes: b[at:end]})
			if err != nil || n == nil {
				continue
			}
			again := new(status.Node)
			if err := wire.DecodeValue(wire.AppendValue(nil, n), again); err != nil ||
				!reflect.DeepEqual(n, again) {
				t.Fatalf("%+v became %+v, %v", n, again, err)
			}
		}
	})
}
