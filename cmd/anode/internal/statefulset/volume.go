package statefulset

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/anodekv/anode/internal/fsync"
	"github.com/anodekv/anode/internal/opendir"
	"github.com/anodekv/anode/internal/parse"
	"github.com/anodekv/anode/txn/metadata"
)

// asidePrefix begins the names of the subdirectories with the files of removed nodes.
const asidePrefix = "removed-"

// Reuse moves the files of a node that has retired from its cluster into a subdirectory, and
// returns its path. It leaves any other data directory as it is, and returns "". A StatefulSet that
// grows again gives a pod its old volume, and only an empty data directory can join.
func Reuse(dataDir string) (aside string, err error) {
	if !retired(dataDir) {
		return "", nil
	}
	lock, err := opendir.OpenLocked(dataDir)
	if err != nil {
		return "", err
	}
	defer lock.Close()
	entries, err := os.ReadDir(dataDir)
	if err != nil {
		return "", err
	}
	if aside, err = os.MkdirTemp(dataDir, asidePrefix); err != nil {
		return "", err
	}
	move := func(name string) error {
		return errors.Join(os.Rename(filepath.Join(dataDir, name), filepath.Join(aside, name)), fsync.Dir(dataDir))
	}
	for _, e := range entries {
		if name := e.Name(); name != metadata.FileName && name != "lost+found" && !strings.HasPrefix(name, asidePrefix) {
			if err := move(name); err != nil {
				return "", err
			}
		}
	}
	return aside, move(metadata.FileName) // last, so that a start after a crash moves the rest
}

// retired reports whether a data directory says that its node was removed, or is drained and has
// left all shards. A pod ends between the two, and so does not hear of its removal. If the file
// cannot be read, the node reports that.
func retired(dataDir string) bool {
	b, err := parse.ReadFile(filepath.Join(dataDir, metadata.FileName), metadata.MaxFileBytes)
	if err != nil {
		return false
	}
	file, err := metadata.Decode(b)
	own, _ := file.Metadata.Node(file.Name)
	member := slices.ContainsFunc(slices.Collect(file.Metadata.Live()), func(s metadata.Shard) bool { return slices.Contains(s.Members, file.Name) })
	return err == nil && (own.Removed || !member && slices.Contains(file.Metadata.Plan.Drained, file.Name))
}
