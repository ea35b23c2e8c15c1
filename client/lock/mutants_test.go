//go:build mutants

package lock

import (
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutants(t *testing.T) {
	for _, s := range stories {
		for name := range strings.FieldsSeq(s.mutants) {
			t.Run(name, func(t *testing.T) {
				mutant.Catch(t, name, "a story of lock", func() string { return play(t, 2*time.Second, s.play) })
			})
		}
	}
}

func TestMutantsOfABlockedLock(t *testing.T) {
	mutant.Catch(t, "passing-error-ends-wait", "a story of lock", func() string { return play(t, time.Minute, behindADeadShard, withoutWithdrawals) })
}
