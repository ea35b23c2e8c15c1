package dump

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
)

// Stdin is the name of standard input.
const Stdin = "-"

// File is a dump that can be read several times.
type File struct {
	name string
	data *os.File
}

// Open opens a dump. It copies standard input and other streams into a temporary file.
func Open(name string) (*File, error) {
	if name == Stdin {
		return saveStream(name, os.Stdin)
	}
	f, err := os.Open(name)
	if err != nil {
		return nil, fmt.Errorf("open the dump: %w", err)
	}
	if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
		return &File{name, f}, nil
	}
	defer f.Close()
	return saveStream(name, f)
}

// saveStream copies a stream into a file without a name, so that no kill leaves the data behind.
func saveStream(name string, stream *os.File) (*File, error) {
	if info, err := stream.Stat(); err == nil && info.Mode()&os.ModeDevice != 0 { // it may never end
		return nil, fmt.Errorf("%s is a terminal or another device: name the file of a dump, or send it through a pipe", describe(name))
	}
	f, err := os.CreateTemp("", "anode-restore-*.dump")
	if err == nil {
		if err = os.Remove(f.Name()); err == nil {
			err = copyDump(f, stream)
		}
		if err == nil {
			return &File{name, f}, nil
		}
		err = errors.Join(err, f.Close())
	}
	return nil, fmt.Errorf("save %s, to check it before the restore: %w; nothing was written\n"+
		"Hint: set TMPDIR to a directory with room for the dump", describe(name), err)
}

// copyDump copies a stream until it ends, or turns out to be no dump. That one may never end.
// [File.Verify] then finds what is wrong with it.
func copyDump(to io.Writer, stream io.Reader) error {
	in := bufio.NewReader(io.TeeReader(stream, to))
	_, err := in.Peek(identifyBytes)
	if err == nil {
		_, err = Verify(in)
	}
	if _, ofFile := errors.AsType[*fs.PathError](err); ofFile {
		return err
	}
	return nil
}

func describe(name string) string {
	if name == Stdin {
		return "standard input"
	}
	return name
}

// Close closes the file.
func (f *File) Close() error { return f.data.Close() }

// fromStart returns a reader of the whole file.
func (f *File) fromStart() io.Reader { return io.NewSectionReader(f.data, 0, math.MaxInt64) }

// Verify reads the whole dump and checks it. If the file is something else, the error says what.
func (f *File) Verify() (Summary, error) {
	whole, err := Verify(f.fromStart())
	if err != nil {
		return whole, fmt.Errorf("%s: %w; nothing was written", describe(f.name), cmp.Or(identify(f.data), err))
	}
	return whole, nil
}
