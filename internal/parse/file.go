package parse

import (
	"fmt"
	"io"
	"io/fs"
	"os"
)

// SmallFile is the limit for files with settings, keys or a few numbers.
const SmallFile = 1 << 20

// ReadFile is [os.ReadFile] for a file of at most limit bytes. It refuses a larger one, and a
// device or a pipe that delivers more.
func ReadFile(path string, limit int) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return ReadOpenFile(f, limit)
}

// ReadOpenFile is [ReadFile] for a file that is open.
func ReadOpenFile(f *os.File, limit int) ([]byte, error) {
	if info, err := f.Stat(); err != nil || info.Size() <= int64(limit) {
		b, err := io.ReadAll(io.LimitReader(f, int64(limit)+1))
		if err != nil || len(b) <= limit {
			return b, err
		}
	}
	return nil, &fs.PathError{Op: "read", Path: f.Name(), Err: fmt.Errorf("the file is too large: the limit is %d bytes", limit)}
}
