package config

import (
	"fmt"

	"github.com/anodekv/anode/internal/volatile"
	"github.com/anodekv/anode/shard/journal"
)

// CheckFileSystem returns an error if a power loss would empty the data directory, or a mount for
// its node log. An operator who has set durability gets a warning instead.
func (s *Settings) CheckFileSystem() (warnings []string, err error) {
	var problem, what string
	log := journal.NodeLogDir(s.Server.DataDir)
	if kind := volatile.Kind(s.Server.DataDir); kind != "" {
		what = "data-dir"
		problem = fmt.Sprintf("data-dir %s is on %s, so a power loss or a reboot takes all that the node has stored", s.Server.DataDir, kind)
	} else if kind := volatile.Kind(log); kind != "" {
		what = "the node log"
		problem = fmt.Sprintf("%s is on %s, so a power loss takes the newest writes", log, kind)
	}
	switch {
	case problem == "":
		return nil, nil
	case s.IsSet("durability"):
		return []string{problem}, nil
	}
	return nil, fmt.Errorf("%s\nHint: put %s on a disk; to run there anyway, write durability: sync, or set ANODE_DURABILITY=sync", problem, what)
}
