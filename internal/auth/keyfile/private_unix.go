//go:build unix

package keyfile

import (
	"fmt"
	"os"
	"syscall"

	"github.com/anodekv/anode/internal/parse"
	"github.com/anodekv/anode/internal/printable"
)

// readPrivate reads a file, and fails if other users can read or change it. The file's group may
// read it, because containers and secret stores hand files to a service through a group of its own.
// Root may read files of other users.
func readPrivate(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if mode := info.Mode().Perm(); mode&0o027 != 0 {
		return nil, fmt.Errorf("%s is accessible to other users of this machine (mode %04o): run chmod %04o %s",
			path, mode, mode&^0o027, printable.Operands(path))
	}
	self := os.Geteuid()
	if stat, ok := info.Sys().(*syscall.Stat_t); ok && self != 0 && stat.Uid != 0 && int(stat.Uid) != self {
		return nil, fmt.Errorf("%s belongs to user %d, who could change the keys: run chown %d %s", path, stat.Uid, self, printable.Operands(path))
	}
	return parse.ReadOpenFile(f, parse.SmallFile)
}
