package metadata

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// letters returns one name for each letter.
func letters(s string) []string {
	if s == "" {
		return nil
	}
	return strings.Split(s, "")
}

func TestTheStepsOfAChange(t *testing.T) {
	if why := wrongSteps(); why != "" {
		t.Error(why)
	}
}

func wrongSteps() (why string) {
	for _, c := range []struct{ why, members, wanted, down, steps string }{
		{"the order does not matter", "abc", "cab", "", ""},
		{"one becomes three", "a", "bac", "", "abc"},
		{"a list grows by two", "a", "abcde", "", "abc abcde"},
		{"the only member leaves last", "a", "bcd", "", "abc dbc"},
		{"those that stay keep their numbers", "abc", "acd", "", "adc"},
		{"a majority stays", "abc", "def", "", "dbc dec def"},
		{"five replace two at once", "abcde", "abcfg", "", "abcfg"},
		{"a short list has other numbers", "abcde", "bde", "", "dbe"},
		{"a member that is down leaves first", "abc", "cde", "a", "dbc dec"},
		{"wherever it is in the list", "abc", "cde", "b", "adc edc"},
		{"also while the list grows", "abc", "bcdef", "a", "dbcef"},
		{"a learner that answers comes first", "abc", "cde", "d", "ebc edc"},
		{"a wanted member that is down is waited for", "abcde", "abcdf", "a", "abcdf"},
		{"nine go by way of seven", "abcdefghi", "bcdefghij", "", "hbcdefg hbcdefgij"},
		{"seven are replaced before they grow", "abcdefg", "cdefghijk", "", "hicdefg hicdefgjk"},
		{"nine with four down go by way of five", "abcdefghi", "abcdejklm", "fghi", "abcde abcdejk abcdejklm"},
		{"one member is never replaced", "a", "b", "", ""},
		{"three never become one", "abc", "a", "", ""},
		{"an even list is not wanted", "abc", "abcd", "", ""},
		{"nor a name twice", "abc", "abb", "", ""},
		{"nor an empty list", "abc", "", "", ""},
	} {
		var got []string
		for _, step := range Steps(letters(c.members), letters(c.wanted), letters(c.down)) {
			got = append(got, strings.Join(step, ""))
		}
		if strings.Join(got, " ") != c.steps {
			why += fmt.Sprintf("%s: from %s to %s: steps %q, want %q\n", c.why, c.members, c.wanted, got, c.steps)
		}
	}
	return why
}

func TestStepsKeepTheRulesAndArrive(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	some := func(n int) []string {
		all := letters("abcdefghijklmn")
		random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
		return all[:n]
	}
	for range 3000 {
		members, wanted := some(1+2*random.IntN(5)), some(3+2*random.IntN(4))
		for steps := 0; !SameMembers(members, wanted); steps++ {
			down := some(random.IntN(5)) // others in each step
			next := Step(members, wanted, down)
			fail := func(why string) { t.Fatalf("from %v to %v, down %v: %v: %s", members, wanted, down, next, why) }
			joining := without(next, members)
			switch {
			case steps > 12:
				fail("the steps do not end")
			case !Reachable(next, wanted):
				fail("no valid list")
			case len(next)-len(joining) < wire.Majority(len(members)):
				fail("no majority stays")
			case len(members)+len(Learners(members, wanted)) > wire.MaxReplicas:
				fail("too many learners")
			case len(without(joining, Learners(members, wanted))) > 0:
				fail("a new member is no learner")
			}
			for r, name := range members[:min(len(members), len(next))] {
				if slices.Contains(next, name) && next[r] != name {
					fail(name + " has another number")
				}
			}
			// If the shard has a quorum and the wanted members answer, a step of the same size or
			// to a longer list never waits.
			if len(without(members, down)) >= wire.Majority(len(members)) && len(without(wanted, down)) == len(wanted) &&
				len(wanted) >= len(members) && len(without(next, down)) < len(next) {
				fail("it waits for a member that is to leave")
			}
			members = next
		}
	}
}
