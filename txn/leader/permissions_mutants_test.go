//go:build mutants

package leader

import (
	"fmt"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

// panicker ends a scenario at the first thing that is wrong.
type panicker struct{}

func (panicker) Helper()                           {}
func (panicker) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }
func (panicker) Errorf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }

func TestPermissionsMutants(t *testing.T) {
	for _, s := range permissionScenarios {
		for name := range strings.FieldsSeq(s.mutants) {
			mutant.Catch(t, name, "a scenario of txn/leader", func() string {
				return mutant.Complaint(func() { s.play(newGuarded(panicker{})) })
			})
		}
	}
	for _, name := range []string{"validation-unchecked", "scan-ignores-end", "copy-for-all", "watch-unchecked", "reserved-watch-free",
		"records-for-all", "credential-borrowed", "revoked-asks-time"} {
		mutant.Catch(t, name, "the table of txn/leader", func() string {
			return mutant.Complaint(func() { everyRequest(panicker{}) })
		})
	}
}
