package netns

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/anodekv/anode/bench/launch"
	"github.com/anodekv/anode/internal/wait"
)

// CredentialFile is the path of the credential that [Lab.AddUser] has made for a user.
func (l *Lab) CredentialFile(user string) string { return filepath.Join(l.Dir(), user+".key") }

// AddUser adds a user who may write the keys with the prefixes. It waits until the shards of a new
// cluster have reached the feature level for users.
func (l *Lab) AddUser(ctx context.Context, user string, prefixes ...string) error {
	ctx, cancel := context.WithTimeout(ctx, startTime)
	defer cancel()
	args := []string{"user", "add", user, "--out", l.CredentialFile(user)}
	for _, p := range prefixes {
		args = append(args, "--write", p)
	}
	for {
		err := launch.Run(fmt.Sprint("anode ", args), l.Command(ctx, l.Program(), args...))
		if err == nil || !wait.Sleep(ctx, settleTime/50) {
			return err
		}
	}
}
