package setup

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"os/user"
	"strconv"
	"strings"
	"time"

	"github.com/anodekv/anode/internal/wait"
)

// startPatience is for how long [Start] watches a service that has said nothing yet. While the host
// boots, the service does not start at all.
const startPatience = 20 * time.Second

// Group returns the group of the service.
func Group() (int, error) {
	g, err := user.LookupGroup("anode")
	if err != nil {
		return 0, fmt.Errorf("%w\nHint: install the package, or run: useradd --system --user-group anode", err)
	}
	return strconv.Atoi(g.Gid)
}

// Start enables and starts the service, and returns what the node says of itself. It does not wait
// until the node is ready, because that takes the other hosts. A node that runs is left alone.
//
// If a service fails that was not enabled before, Start disables it again. A node that was refused
// for its name would otherwise try again at each boot, and replace its namesake if that is down.
func Start(ctx context.Context) (status string, err error) {
	_, disabled := systemctl(ctx, "is-enabled")
	_, _ = systemctl(ctx, "reset-failed") // it fails if the unit has never run
	if _, err := systemctl(ctx, "enable", "--now", "--no-block"); err != nil {
		return "", fmt.Errorf("%w\nHint: without systemd, run 'anode serve --config %s/anode.yaml'", err, Dir)
	}
	for limit := time.Now().Add(startPatience); wait.Sleep(ctx, 200*time.Millisecond) && time.Now().Before(limit); {
		shown, err := systemctl(ctx, "show", "--property=Result,StatusText")
		if err != nil {
			return "", err
		}
		if !strings.Contains(shown, "Result=success") {
			if disabled != nil {
				_, err = systemctl(ctx, "disable", "--now")
			}
			return "", errors.Join(errors.New("the node has failed\nHint: 'journalctl -u anode' says why; repeat the command when that is repaired"), err)
		}
		_, status, _ = strings.Cut(shown, "StatusText=")
		if status, _, _ = strings.Cut(status, "\n"); status != "" {
			return status, nil
		}
	}
	return "still starting; 'journalctl -u anode' shows what it waits for", ctx.Err()
}

func systemctl(ctx context.Context, args ...string) (string, error) {
	out, err := exec.CommandContext(ctx, "systemctl", append(args, "anode.service")...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("systemctl %s: %w: %s", args[0], err, strings.TrimSpace(string(out)))
	}
	return string(out), nil
}
