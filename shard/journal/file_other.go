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

func (f *systemFile) write(offset int64, parts ...[]byte) error {
	if err := writeEach(f.File, offset, parts); err != nil {
		return err
	}
	return f.Sync()
}

func (*systemFile) extend(int64) bool { return false }

func reserve(f *os.File, _, to int64) error { return f.Truncate(to) }

func writeInPlace(string) {}

func onOverlay(string) bool { return false }

const mapPopulated = unix.MAP_SHARED
