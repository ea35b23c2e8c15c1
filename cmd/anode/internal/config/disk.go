package config

import (
	"fmt"

	"github.com/anodekv/anode/internal/volatile"
)

// CheckFileSystem returns an error if a power loss would empty the data directory. An operator who
// has set durability gets a warning instead.
func (s *Settings) CheckFileSystem() (warnings []string, err error) {
	kind := volatile.Kind(s.Server.DataDir)
	if kind == "" {
		return nil, nil
	}
	problem := fmt.Sprintf("data-dir %s is on %s, so a power loss or a reboot takes all that the node has stored", s.Server.DataDir, kind)
	if s.IsSet("durability") {
		return []string{problem}, nil
	}
	return nil, fmt.Errorf("%s\nHint: put data-dir on a disk; to run there anyway, write durability: sync, or set ANODE_DURABILITY=sync", problem)
}
