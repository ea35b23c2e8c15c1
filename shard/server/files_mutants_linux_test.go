//go:build mutants

package server

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfRepairs(t *testing.T) {
	for name, lost := range map[string]string{"promise-goes-astray": "promise-0", "journal-goes-astray": "journal-0"} {
		mutant.Catch(t, name, "a replaced directory", func() string { return replaceDuringACheck(t, lost) })
	}
	mutant.Catch(t, "socket-goes-astray", "a replaced directory", func() string { return keepTheSocketWhileAway(t) })
}

func TestMutantsOfTheMark(t *testing.T) {
	for name, story := range map[string]func(*testing.T) string{
		"mark-stays-lost":     loseTheMark,
		"own-disks-lose-mark": loseTheMarkWithOwnDisks,
		"data-without-mark":   blockTheMark,
		"mark-goes-astray":    markAMovedDirectory,
		"other-mark-erased":   markAMovedDirectory,
	} {
		mutant.Catch(t, name, "a replica that differs", func() string { return story(t) })
	}
}

func TestMutantsOfDuties(t *testing.T) {
	for name, story := range map[string]func(*testing.T) string{
		"deletion-goes-astray": deleteWhileAway,
		"sweep-goes-astray":    sweepWhileAway,
		"replica-goes-astray":  startWhileAway,
	} {
		mutant.Catch(t, name, "a moved directory", func() string { return story(t) })
	}
}
