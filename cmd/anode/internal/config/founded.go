package config

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/anodekv/anode/internal/fsync"
)

// If the volumes of all nodes are missing, their start looks like the first one. So a file outside
// of the data directory says that the cluster exists: anode.founded beside anode.yaml. Its content
// does not matter. The systemd unit and the Helm chart create it, because their nodes cannot write
// there. Only an operator removes it.

// HostDir has the configuration of a host that is set up as a node.
const HostDir = "/etc/anode"

// foundedPath returns the file that belongs to a configuration file.
func foundedPath(config string) string {
	return strings.TrimSuffix(config, filepath.Ext(config)) + ".founded"
}

// founded reports whether the cluster of a configuration file is known to exist.
func founded(config string) bool {
	_, err := os.Stat(foundedPath(config))
	return config != "" && !errors.Is(err, fs.ErrNotExist)
}

// markToCreate returns the file that a node is to create when it has a cluster, or "". A
// configuration outside of [HostDir] gets none: trials and tests empty their data directories to
// begin again.
func markToCreate(config string) string {
	path, err := filepath.Abs(config)
	if err != nil || config == "" || filepath.Dir(path) != HostDir || founded(path) {
		return ""
	}
	return foundedPath(path)
}

// MarkFounded notes that the cluster exists, if the configuration file is that of a host.
func (s *Settings) MarkFounded() error {
	if s.mark == "" {
		return nil
	}
	return fsync.File{Path: s.mark, Shared: true}.Replace(nil)
}
