package launch

import (
	"os"
	"slices"
	"strings"
)

// testVariables steer the tests themselves.
var testVariables = []string{"ANODE_BPF_REQUIRED", "ANODE_MUTANT", "ANODE_MUTANTS_TABLE", "ANODE_WORK_COUNTED"}

// ForgetShell removes the settings of anode from the environment of this process. It is for the
// TestMain of a package whose code reads them. A developer's shell may have them for a real
// cluster, which a test would then reach.
func ForgetShell() {
	for _, variable := range os.Environ() {
		name, _, _ := strings.Cut(variable, "=")
		if strings.HasPrefix(name, "ANODE_") && !slices.Contains(testVariables, name) {
			_ = os.Unsetenv(name) // it fails only for a name that the environment cannot have
		}
	}
}
