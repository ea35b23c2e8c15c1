//go:build mutants

package audit

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutants(t *testing.T) {
	mutant.Catch(t, "audit-limit-per-stranger", "a flood of failed logins", func() string { return flood(t) })
	mutant.Catch(t, "audit-unbounded", "a crowd of users", func() string { return crowd(t) })
	mutant.Catch(t, "audit-raw-keys", "keys that are no text", func() string { return oddKeys(t) })
}
