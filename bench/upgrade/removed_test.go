//go:build compat && linux

package upgrade

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// removed is the changelog's table of removed names, as patterns for the lines of a [survey].
type removed []*regexp.Regexp

var (
	// removedRow matches the columns kind, where and removed.
	removedRow = regexp.MustCompile(`(?m)^\| (JSON field|metric) \|([^|]*)\|([^|]*)\|`)
	inCode     = regexp.MustCompile("`([^`]+)`")
)

// readRemoved reads the JSON fields and metrics of the table. A survey finds no other removed
// names, because neither the help nor the example of a configuration showed them.
func readRemoved(t *testing.T) (all removed) {
	text, err := os.ReadFile(filepath.Join(root, "CHANGELOG.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range removedRow.FindAllStringSubmatch(string(text), -1) {
		for _, name := range quoted(row[3]) {
			if row[1] == "metric" {
				all = append(all, regexp.MustCompile(`^(metric|series) `+name+`\b`))
				continue
			}
			all = append(all, regexp.MustCompile(`^tag of a JSON field `+name[strings.LastIndex(name, ".")+1:]+`$`))
			for _, where := range quoted(row[2]) {
				document := `[A-Z]+ ` + where + ` \d+`
				if command, ok := strings.CutPrefix(where, "anode "); ok {
					document = `"` + command + `\b[^"]*"`
				}
				all = append(all, regexp.MustCompile(`^field `+document+`\.`+name+`[:.\[]`))
			}
		}
	}
	return all
}

// quoted returns a pattern for each name in a cell of the table.
func quoted(cell string) (patterns []string) {
	for _, m := range inCode.FindAllStringSubmatch(cell, -1) {
		patterns = append(patterns, regexp.QuoteMeta(m[1]))
	}
	return patterns
}

// excuses reports whether the table has a thing that a survey has found.
func (r removed) excuses(thing string) bool {
	return slices.ContainsFunc(r, func(pattern *regexp.Regexp) bool { return pattern.MatchString(thing) })
}

func TestOnlyTheTableOfTheChangelogIsExcused(t *testing.T) {
	table := readRemoved(t)
	for thing, want := range map[string]bool{
		"field GET /status 200.replicas[].group: float64":           true,
		"field GET /status 200.replicas[].shard: float64":           false,
		`field "status --admin a:1".door.answered: float64`:         true,
		"field POST /recover 200.accepted: bool":                    true,
		`field "recover --shard 0".accepted: bool`:                  false,
		`series anode_epoch{group="0"}`:                             true,
		`series anode_generation{shard="0"}`:                        false,
		"metric anode_epoch_of_another_kind has the labels {shard}": false,
	} {
		if got := table.excuses(thing); got != want {
			t.Errorf("%s: excused %v", thing, got)
		}
	}
}
