// Package backupage lets a backup tell its node the last time that can be restored, by a file in
// the data directory. The node has the metrics, and outlives a backup that has stopped.
package backupage

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/anodekv/anode/internal/fsync"
	"github.com/anodekv/anode/internal/parse"
)

// Mode is how a backup runs. Each has a file, so that a backup by hand does not hide a service.
type Mode string

// The modes.
const (
	Once   Mode = "once"
	Follow Mode = "follow"
)

func (m Mode) path(dataDir string) string { return filepath.Join(dataDir, "backup-"+string(m)) }

// The ages at which a backup counts as stopped. They are those of the alert AnodeBackupStopped.
const (
	followLimit = 15 * time.Minute
	onceLimit   = 26 * time.Hour
)

// Write stores the last time that a backup directory can restore. The zero time stands for none:
// then the age keeps growing, or counts from now.
func Write(dataDir string, m Mode, directory string, last time.Time) error {
	if _, known := read(dataDir, m); !known { // the operator has ended the earlier backups
		for path := range destinations(dataDir, m) {
			_ = os.Remove(path) // otherwise the directory counts as stopped
		}
	}
	return cmp.Or(writeDestination(dataDir, m, directory, last), writeMode(dataDir, m, last))
}

func writeMode(dataDir string, m Mode, last time.Time) error {
	if _, known := read(dataDir, m); known && last.IsZero() {
		return nil
	}
	file := fsync.File{Path: m.path(dataDir), Shared: true} // the backup may run as root
	return file.Replace([]byte(orNow(last).UTC().Format(time.RFC3339) + "\n"))
}

// orNow replaces the zero time, and a time in the future.
func orNow(last time.Time) time.Time {
	if now := time.Now(); last.IsZero() || last.After(now) {
		return now
	}
	return last
}

// Times has the last time that can be restored, for each mode in which a backup has run.
type Times map[Mode]time.Time

// The states of a node's backup.
const (
	None    = "none"
	Recent  = "recent"
	Stopped = "stopped"
)

// State returns the state.
func (t Times) State() string {
	switch {
	case len(t) == 0:
		return None
	case time.Since(t[Follow]).Abs() < followLimit, time.Since(t[Once]).Abs() < onceLimit:
		return Recent
	}
	return Stopped
}

// Read returns what backups have told a node.
func Read(dataDir string) Times {
	times := Times{}
	for _, m := range []Mode{Once, Follow} {
		if last, known := read(dataDir, m); known && dataDir != "" {
			times[m] = last
		}
	}
	return times
}

// read returns the zero time for a damaged file, which therefore raises the alert.
func read(dataDir string, m Mode) (last time.Time, known bool) {
	b, err := parse.ReadFile(m.path(dataDir), parse.SmallFile)
	last, _ = time.Parse(time.RFC3339, strings.TrimSpace(string(b)))
	return last, err == nil
}
