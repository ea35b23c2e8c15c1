package main

import (
	"io"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestSummary(t *testing.T) {
	s := summary{load: loadOf("", 100*time.Millisecond), workloads: []string{"put", "rmw2"}, clients: 2, rounds: 3}
	rows := []summaryRow{{&sleeper{"a", time.Millisecond}, "fast", "little"}, {&sleeper{"a", 4 * time.Millisecond}, "slow", "much"},
		{&sleeper{"a", time.Second}, "stalled", "all"}}
	s.warm = 20 * time.Millisecond
	var out strings.Builder
	synctest.Test(t, func(t *testing.T) {
		if err := s.run(t.Context(), &out, io.Discard, rows); err != nil {
			t.Fatal(err)
		}
	})
	const want = `| per second, 2 clients | put | rmw2 | promises |
|---|--:|--:|---|
| fast | 2,000 | 2,000 | little |
| slow | 500 | 500 | much |
| stalled | 0 | 0 | all |
`
	if !strings.HasPrefix(out.String(), want) {
		t.Errorf("got\n%s", &out)
	}
	if got := rounded(1_236_789); got != "1,240,000" {
		t.Error(got)
	}
}

func TestReadmeShowsTheSummary(t *testing.T) {
	readme, err := os.ReadFile("../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range summaryRows("", "") {
		if !strings.Contains(string(readme), "| "+row.title+" |") || !strings.Contains(string(readme), row.promises) {
			t.Errorf("the README lacks the row of %s", row.title)
		}
	}
}
