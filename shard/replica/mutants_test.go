//go:build mutants

package replica_test

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantArmedUnsaved(t *testing.T) {
	mutant.Catch(t, "armed-unsaved", "a switched offload", func() string { return switchArmed(t) })
}

func TestMutantLargeClaimed(t *testing.T) {
	mutant.Catch(t, "large-claimed", "an entry that may exceed the ring", func() string { return stepLarge(t) })
}

func TestMutantExhaustedClaimed(t *testing.T) {
	mutant.Catch(t, "exhausted-claimed", "an offload that is exhausted within a turn", func() string { return claimExhausted(t) })
}

func TestMutantFreedUnsaved(t *testing.T) {
	mutant.Catch(t, "freed-unsaved", "a settled proposal", func() string { return settle(t) })
}

func TestMutantBroadcastByTCP(t *testing.T) {
	mutant.Catch(t, "broadcast-by-tcp", "entries of several sizes", func() string { return broadcastSizes(t) })
}

func TestMutantsOfMembers(t *testing.T) {
	mutant.Catch(t, "moved-unarmed", "a member at a new address", func() string { return moveMember(t) })
	mutant.Catch(t, "old-numbers", "a change of members", func() string { return changeMembers(t) })
	mutant.Catch(t, "left-armed", "a replica that leaves", func() string { return leave(t) })
}

func TestMutantsOfEncryption(t *testing.T) {
	for name, wrong := range encryptionRules {
		mutant.Catch(t, name, "a replica that encrypts", func() string { return wrong(t) })
	}
}

func TestMutantsOfGSOBatches(t *testing.T) {
	for rule := range gsoBatchRules {
		mutant.Catch(t, rule, "a group with trains", func() string { return checkGSOBatches(t, rule) })
	}
}

func TestMutantsOfSync(t *testing.T) {
	mutant.Catch(t, "held-reply-changes-sender", "a change of members", func() string { return heldOverAChange(t) })
	mutant.Catch(t, "kernel-acknowledges-unsynced", "a follower with sync", func() string { return armWithSync(t) })
}

func TestMutantsOfReads(t *testing.T) {
	mutant.Catch(t, "lost-answers-offered", "a leader whose answers are lost", lostAnswers)
	for name, event := range endsOfReads {
		mutant.Catch(t, name, "a leader whose kernel answers reads", func() string { return answersAfter(event) })
	}
}
