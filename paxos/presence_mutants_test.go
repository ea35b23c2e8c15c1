//go:build mutants

package paxos

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantComparison(t *testing.T) {
	for name, story := range compareStories {
		mutant.Catch(t, name, "the comparison of states in paxos", func() string { return story(t) })
	}
}

func TestMutantLag(t *testing.T) {
	for name, story := range lagStories {
		mutant.Catch(t, name, "the lag of a follower in paxos", func() string { return story(t) })
	}
}

func TestMutantAbsence(t *testing.T) {
	for name, story := range absenceStories {
		mutant.Catch(t, name, "a member that returns in paxos", func() string { return story(t) })
	}
}
