//go:build mutants

package config

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfRedis(t *testing.T) {
	for _, name := range []string{"redis-needs-no-auth", "redis-needs-no-tls", "redis-gets-replica-key"} {
		mutant.Catch(t, name, "files of nodes", func() string { return wrongRedis(t) })
	}
}
