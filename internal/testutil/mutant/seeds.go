package mutant

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
)

// hintsFile has lines with a mutant of the tested package and a seed that has noticed it. A hint
// saves the search. One that is outdated only costs its own run.
const hintsFile = "testdata/seeds.txt"

// foundBySeed matches the beginning of a result of [Seeds].
var foundBySeed = regexp.MustCompile(`^seed \d+`)

// Seeds runs the seeds 1 to n until one notices something, and returns what it was. Those that
// testdata/seeds.txt names for the active mutant come first.
func Seeds(n int64, run func(seed int64) (why string)) func() string {
	return func() string {
		seeds := hints(n)
		for seed := int64(1); seed <= n; seed++ {
			seeds = append(seeds, seed)
		}
		for _, seed := range seeds {
			if why := run(seed); why != "" {
				return fmt.Sprintf("seed %d: %s", seed, why)
			}
		}
		return ""
	}
}

// hints returns the seeds up to n that have noticed the active mutant before.
func hints(n int64) (seeds []int64) {
	text, _ := os.ReadFile(hintsFile) // most packages have none
	for line := range strings.Lines(string(text)) {
		name, number, _ := strings.Cut(strings.TrimSpace(line), " ")
		seed, err := strconv.ParseInt(number, 10, 64)
		if err == nil && On(name) && seed <= n {
			seeds = append(seeds, seed)
		}
	}
	return seeds
}
