package torture

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/shard/server"
)

// The disk of a dump or a backup loses power as soon as the command has reported success.
func TestDumpsAndBackupsOutliveAPowerCut(t *testing.T) {
	disk := newDisk(t)
	l := diskLab(t, "b", netns.Config{Durability: server.Async})
	if err := l.Await(t.Context()); err != nil {
		t.Fatal(err)
	}
	anode := func(t *testing.T, args ...string) {
		t.Helper()
		cmd := l.Command(t.Context(), l.Program(), args...)
		cmd.Env = append(cmd.Env, "ANODE_TIMEOUT="+restTime.String())
		if args[0] == "backup" {
			cmd.Env = append(cmd.Env, "ANODE_KEY_FILE=") // the configuration names the node's keys
		}
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("anode %s: %v\n%s", args[0], err, out)
		}
	}
	anode(t, "put", "key", "value")
	for _, command := range [][]string{{"dump"}, {"backup", "--config", l.ConfigFile(0)}} {
		t.Run(command[0], func(t *testing.T) {
			path := filepath.Join(disk, command[0])
			anode(t, append(command, path)...)
			if err := errors.Join(cutPower(disk), restorePower(disk)); err != nil {
				t.Fatal(err)
			}
			anode(t, "restore", "--check", path)
		})
	}
}
