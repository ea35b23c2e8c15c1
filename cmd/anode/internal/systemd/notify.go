// Package systemd reports the state of a node to the service manager, see sd_notify(3). Outside of
// a unit of Type=notify it does nothing.
package systemd

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"

	"github.com/anodekv/anode/internal/printable"
	"github.com/anodekv/anode/internal/wait"
)

const (
	// interval is how often to check whether the node is ready.
	interval = 200 * time.Millisecond
	// stopMargin is the time that a node needs to stop in addition to its stop-wait.
	stopMargin = 15 * time.Second
)

// notify sends a state to the service manager.
func notify(state string) error {
	_, err := daemon.SdNotify(false, state)
	return err
}

// NotifyReady reports that the node is ready as soon as unready returns no reason. A rolling
// restart goes on to the next node only then. Before and after that, the status of the unit is the
// current reason. NotifyReady returns when ctx ends.
func NotifyReady(ctx context.Context, log *slog.Logger, unready func() string) {
	if !Supervises() {
		return
	}
	tick := time.Tick(interval)
	for last, ready := "", false; ctx.Err() == nil; wait.For(ctx, tick) {
		status := cmp.Or(unready(), "ready")
		if status != last && ctx.Err() == nil {
			state := "STATUS=" + status
			if !ready && status == "ready" {
				ready, state = true, state+"\nREADY=1"
			}
			if err := notify(state); err != nil {
				log.Error("cannot report the state of the node to systemd, which may therefore end the node", "error", err)
				return
			}
			last = status
		}
	}
}

// NotifyStopping reports that the node stops, and that this may take longer than wait. Otherwise
// the service manager would kill the node after the unit's TimeoutStopSec.
func NotifyStopping(wait time.Duration) {
	_ = notify(fmt.Sprintf("STOPPING=1\nEXTEND_TIMEOUT_USEC=%d", (wait + stopMargin).Microseconds()))
}

// Supervises reports whether the service manager waits for the state of this process.
func Supervises() bool { return os.Getenv("NOTIFY_SOCKET") != "" }

// NotifyStatus sets the status of the unit, which `systemctl status` shows.
func NotifyStatus(status string) { _ = notify("STATUS=" + printable.Line(status)) }
