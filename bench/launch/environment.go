package launch

import (
	"os"
	"slices"
	"strings"
)

// ownSettings say which cluster a server belongs to. Their variables would override its
// configuration file, and a shell may have them for another cluster.
var ownSettings = []string{
	"CONFIG", "CLUSTER", "NODE", "DATA_DIR", "DURABILITY", "SHARDS", "REPLICAS", "PLACEMENT",
	"NODES", "SERVERS", "JOIN", "ADDRESS", "ADMIN", "REDIS",
	"KEY_FILE", "ENCRYPTION", "TLS_CERT", "TLS_KEY",
}

// inherited returns the variables that a server gets from this program.
func inherited() []string {
	return slices.DeleteFunc(os.Environ(), func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		setting, ours := strings.CutPrefix(name, "ANODE_")
		return ours && slices.Contains(ownSettings, setting)
	})
}
