package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestLatenciesAreDrawnInRoundTrips(t *testing.T) {
	name := filepath.Join(t.TempDir(), "latency")
	const result = `{"RoundTripMicros": 2000, "Systems": [{"Title": "some, store", "Micros": {"put": {"Min": 4000, "Median": 4600, "Max": 5000}}}]}`
	if err := os.WriteFile(name+".json", []byte(result), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := drawLatency(name + ".json"); err != nil {
		t.Fatal(err)
	}
	svg, err := os.ReadFile(name + ".svg")
	for _, want := range []string{">2.3<", ">store<", "round trips of 2 ms"} {
		if !strings.Contains(string(svg), want) {
			t.Errorf("the picture lacks %q: %v", want, err)
		}
	}
}
