//go:build mutants

package admin

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutants(t *testing.T) {
	mutant.Catch(t, "port-takes-commands", "the table of routes", readOnlyPort)
	mutant.Catch(t, "command-for-another-node", "commands in the audit log", loggedCommands)
}
