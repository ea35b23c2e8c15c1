package main

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/spf13/cobra"
)

// The installed file decides whom commands ask, whatever listens at the default addresses.
func TestTheInstalledFileWins(t *testing.T) {
	defer func(path string) { installedFile = path }(installedFile)
	installedFile = filepath.Join(t.TempDir(), "anode.yaml")
	if err := os.WriteFile(installedFile, []byte("servers: 127.0.0.2:7100\nadmin: 127.0.0.2:7170\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ variable, servers, admin string }{
		{"", "127.0.0.2:7100", "127.0.0.2:7170"},
		{" ", "127.0.0.2:7100", "127.0.0.2:7170"},
		{"127.0.0.3:1", "127.0.0.3:1", "127.0.0.3:1"},
	} {
		t.Setenv("ANODE_SERVERS", c.variable)
		t.Setenv("ANODE_ADMIN", c.variable)
		commands := []*cobra.Command{putCommand(), healthCommand()}
		for _, cmd := range commands {
			cmd.SetContext(t.Context())
		}
		if got, err := loadClient(commands[0]); err != nil || !slices.Equal(got.Servers, []string{c.servers}) {
			t.Errorf("with %q the servers are %v: %v", c.variable, got.Servers, err)
		}
		if got, err := adminAddress(commands[1]); err != nil || got != c.admin {
			t.Errorf("with %q the admin address is %s: %v", c.variable, got, err)
		}
	}
}
