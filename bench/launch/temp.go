package launch

import (
	"os"

	"github.com/anodekv/anode/internal/volatile"
)

// TempOnDisk moves the temporary directory of this process to /var/tmp if it is in memory, as /tmp
// is on many systems. A node with default settings refuses a data directory there.
func TempOnDisk() {
	if volatile.Kind(os.TempDir()) != "" {
		_ = os.Setenv("TMPDIR", "/var/tmp") // the name is valid
	}
}
