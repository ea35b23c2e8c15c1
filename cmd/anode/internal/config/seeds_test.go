package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/bench/sim"
)

const (
	ofServer   = "only package server reads it, which the simulator does not run"
	ofCommand  = "it is for an endpoint that the simulator lacks"
	ofIdentity = "the simulator names and places its own nodes"
)

// notDrawn has the settings that [sim.DrawSettings] leaves out, with the reason.
var notDrawn = map[string]string{
	"durability": "all seeds choose among its values", "commit": "all seeds choose among its values",
	"offload":    "all seeds choose whether a model of the kernel programs runs",
	"shards":     "all seeds choose up to six; thousands would take too long",
	"encryption": "seeds with --access go through its values", "key-file": "seeds with --access change their keys",

	"cluster": ofIdentity, "node": ofIdentity, "nodes": ofIdentity, "placement": ofIdentity,
	"join": ofIdentity, "address": ofIdentity, "zone": ofIdentity,

	"data-dir": ofServer, "memory-limit": ofServer, "stop-wait": ofServer, "native-xdp": ofServer, "bpf-dir": ofServer,
	"admin": ofCommand, "admin-pprof": ofCommand, "redis": ofCommand, "tls-cert": ofCommand, "tls-key": ofCommand,
}

// drawnSettings returns the settings of some seeds.
func drawnSettings() (all []map[string]any) {
	for i := range int64(2000) {
		all = append(all, sim.DrawSettings(sim.FirstWithSettings+i).Values())
	}
	return all
}

// drawnKeys returns the keys that any of the seeds has drawn.
func drawnKeys(seeds []map[string]any) []string {
	keys := map[string]any{}
	for _, values := range seeds {
		maps.Copy(keys, values)
	}
	return slices.Sorted(maps.Keys(keys))
}

func TestSeedsDrawEverySetting(t *testing.T) {
	drawn := drawnKeys(drawnSettings())
	for _, key := range settingKeys() {
		if slices.Contains(drawn, key) == (notDrawn[key] != "") {
			t.Errorf("%s must either be drawn in bench/sim/settings.go, or have a reason in notDrawn", key)
		}
	}
	for key := range notDrawn {
		if settingOf(key) == nil {
			t.Errorf("%s is no setting", key)
		}
	}
}

// A node accepts the settings of seeds. It refuses the next value below the lowest one that is
// drawn, and the next one above the highest, so seeds reach both ends of each range.
func TestSeedsDrawTheAcceptedRanges(t *testing.T) {
	seeds := drawnSettings()
	for _, values := range seeds[:100] {
		expectAccepted(t, values)
	}
	for _, key := range drawnKeys(seeds) {
		drawn := slices.DeleteFunc(slices.Clone(seeds), func(values map[string]any) bool { return values[key] == nil })
		slices.SortStableFunc(drawn, func(a, b map[string]any) int { return numberOf(a[key]) - numberOf(b[key]) })
		expectEnd(t, drawn[0], key, -1)
		expectEnd(t, drawn[len(drawn)-1], key, 1)
	}
}

func expectAccepted(t *testing.T, values map[string]any) {
	t.Helper()
	if _, err := load(t, fileWith(values)); err != nil {
		t.Errorf("%v: %v", values, err)
	}
}

// expectEnd checks that a setting is accepted, and refused if it goes one step further.
func expectEnd(t *testing.T, values map[string]any, key string, step int) {
	t.Helper()
	expectAccepted(t, values)
	if key == "replicas" { // their number is odd
		step *= 2
	}
	next, beyond := numberOf(values[key])+step, maps.Clone(values)
	beyond[key] = next
	if _, isTime := values[key].(time.Duration); isTime {
		beyond[key] = time.Duration(next)
	}
	if next == 0 && settingOf(key).preset == 0 { // it stands for the default
		return
	}
	if _, err := load(t, fileWith(beyond)); err == nil || !strings.Contains(err.Error(), key) {
		t.Errorf("seeds draw %s up to %v, and %v is not refused: %v", key, values[key], beyond[key], err)
	}
}

func numberOf(value any) int {
	if d, isTime := value.(time.Duration); isTime {
		return int(d)
	}
	return value.(int)
}

// fileWith returns a file with some settings, and more nodes than a shard can have replicas.
func fileWith(values map[string]any) string {
	var file strings.Builder
	file.WriteString(good)
	for i := range 8 {
		fmt.Fprintf(&file, "  - {name: n%d, host: 10.0.1.%d, port: 7000}\n", i, i+1)
	}
	for key, value := range values {
		if key == "clock-drift" {
			value = ppm(numberOf(value))
		}
		fmt.Fprintf(&file, "%s: %v\n", key, value)
	}
	return file.String()
}
