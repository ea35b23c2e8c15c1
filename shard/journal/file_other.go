//go:build !linux

package journal

import (
	"os"

	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/internal/opendir"
)

func openDirect(dir *opendir.Dir, name string, flag int) (*os.File, error) {
	return dir.OpenFile(name, flag)
}

func syncsInOneRequest(*os.File) bool { return false }

func (f *systemFile) write(offset int64, parts ...[]byte) error {
	return writeThenSync(f.File, offset, parts)
}

func (*systemFile) extend(int64) bool { return false }

func reserve(f *os.File, _, to int64) error { return f.Truncate(to) }

func writeInPlace(string) {}

func onOverlay(string) bool { return false }

const mapPopulated = unix.MAP_SHARED
