package backupage

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/anodekv/anode/internal/fsync"
	"github.com/anodekv/anode/internal/parse"
)

// A node may have several backups of one mode, such as an hourly and a daily one. The file of the
// mode only shows the latest. So each backup directory also gets a file of its own, and the node
// keeps deleted data until the slowest backup has it.

// forgetAfter is when the file of a directory that is not in use is deleted. Until then it can show
// the pause of a monthly backup.
const forgetAfter = 40 * 24 * time.Hour

// destination is what a node knows about one backup directory.
type destination struct {
	Directory string    `json:"directory"`
	Last      time.Time `json:"last"`
	// Pause is the longest time between two backups.
	Pause time.Duration `json:"pause"`
}

// inUse reports whether another backup into the directory is to be expected. Some scripts take a
// new directory each time.
func (d destination) inUse() bool { return time.Since(d.Last) < max(onceLimit, 2*d.Pause) }

func (m Mode) destinationPath(dataDir, directory string) string {
	hash := sha256.Sum256([]byte(directory))
	return fmt.Sprintf("%s-%x", m.path(dataDir), hash[:8])
}

// writeDestination is [Write] for the file of one directory.
func writeDestination(dataDir string, m Mode, directory string, last time.Time) error {
	path, next := m.destinationPath(dataDir, directory), destination{Directory: directory, Last: orNow(last)}
	earlier, known := readDestination(path)
	switch {
	case known && last.IsZero():
		return nil
	case known:
		next.Pause = max(earlier.Pause, next.Last.Sub(earlier.Last))
	default:
		forgetDestinations(dataDir, m)
	}
	text, err := json.Marshal(next)
	if err != nil {
		return err
	}
	return fsync.File{Path: path, Shared: true}.Replace(append(text, '\n'))
}

func readDestination(path string) (d destination, known bool) {
	text, err := parse.ReadFile(path, parse.SmallFile)
	if err == nil {
		err = json.Unmarshal(text, &d)
	}
	return d, err == nil
}

// destinations returns the backup directories of a mode, by the paths of their files.
func destinations(dataDir string, m Mode) map[string]destination {
	all := map[string]destination{}
	entries, _ := os.ReadDir(dataDir) // the node reports a data directory that it cannot read
	for _, entry := range entries {
		path := filepath.Join(dataDir, entry.Name())
		if !strings.HasPrefix(path, m.path(dataDir)+"-") {
			continue
		}
		if d, known := readDestination(path); known {
			all[path] = d
		}
	}
	return all
}

func forgetDestinations(dataDir string, m Mode) {
	for path, d := range destinations(dataDir, m) {
		if !d.inUse() && time.Since(d.Last) > forgetAfter {
			_ = os.Remove(path) // it has no effect any more
		}
	}
}

// Slowest is [Read] with the earliest time among the backup directories that are in use. Deleting
// the file of a mode ends all backups of that mode.
func Slowest(dataDir string) Times {
	times := Read(dataDir)
	for m := range times {
		for _, d := range destinations(dataDir, m) {
			if d.inUse() && d.Last.Before(times[m]) {
				times[m] = d.Last
			}
		}
	}
	return times
}

// Backup is a directory into which a node is backed up in one mode. Directory is empty if the
// backup has not named it.
type Backup struct {
	Mode      Mode
	Directory string
}

// ByDirectory returns the last time that each backup directory can restore. It leaves out a
// directory that a single run has used long ago, if a later run has taken another one.
func ByDirectory(dataDir string) map[Backup]time.Time {
	all := map[Backup]time.Time{}
	for m, last := range Read(dataDir) {
		var latest destination
		for _, d := range destinations(dataDir, m) {
			if m == Follow || d.Pause > 0 || d.inUse() {
				all[Backup{m, d.Directory}] = d.Last
			}
			if d.Last.After(latest.Last) {
				latest = d
			}
		}
		if latest.Directory == "" {
			latest.Last = last
		}
		all[Backup{m, latest.Directory}] = latest.Last
	}
	return all
}
