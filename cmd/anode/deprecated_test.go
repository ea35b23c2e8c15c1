package main

import (
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/base/deprecated"
)

// A deprecated flag sets the flag that replaces it, and the help does not show it.
func TestDeprecatedFlagsAreAliases(t *testing.T) {
	for _, n := range deprecated.Of(deprecated.Flag) {
		name, ours := strings.CutPrefix(n.In, "anode ")
		if !ours {
			continue
		}
		cmd, _, err := newRoot().Find([]string{name})
		if err == nil {
			err = cmd.ParseFlags([]string{"--" + n.Old, "3"})
		}
		switch {
		case err != nil:
			t.Errorf("%s --%s: %v", n.In, n.Old, err)
		case !n.Apart && (!cmd.Flags().Changed(n.New) || cmd.Flags().Lookup(n.New).Value.String() != "3"):
			t.Errorf("%s --%s does not set --%s", n.In, n.Old, n.New)
		case strings.Contains(cmd.UsageString(), "--"+n.Old):
			t.Errorf("the help of %s shows --%s", n.In, n.Old)
		}
	}
}
