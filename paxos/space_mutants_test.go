//go:build mutants

package paxos

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantSpace(t *testing.T) {
	for name, story := range spaceStories {
		mutant.Catch(t, name, "a short disk in paxos", func() string { return story(t) })
	}
}

func TestMutantOrphan(t *testing.T) {
	for name, story := range orphanStories {
		mutant.Catch(t, name, "a lost promise in paxos", func() string { return story(t) })
	}
}
