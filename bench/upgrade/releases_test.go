//go:build compat && linux

package upgrade

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
)

// lastRelease is the commit whose programs and nodes must keep working.
const lastRelease = "49d7ff04"

// build is a source tree and its binary.
type build struct{ source, anode string }

const root = "../.."

// scratch is a directory for what is made from this tree.
var scratch string

func TestMain(m *testing.M) {
	var err error
	if scratch, err = os.MkdirTemp("", "anode-compat-"); err != nil {
		panic(err)
	}
	defer func() { _ = os.RemoveAll(scratch) }()
	m.Run()
}

// output runs a program in a directory, and returns its standard output.
func output(dir, program string, args ...string) (string, error) {
	var errs strings.Builder
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Stderr = dir, &errs
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s %s in %s: %w\n%s", program, strings.Join(args, " "), dir, err, &errs)
	}
	return string(out), err
}

var made sync.Map // the result of create, by path

// once creates a file or a directory unless it exists, and returns its path. It exists only when it
// is complete.
func once(t *testing.T, path string, create func(path string) error) string {
	t.Helper()
	result, _ := made.LoadOrStore(path, sync.OnceValue(func() error {
		if _, err := os.Stat(path); err == nil {
			return nil
		}
		part := fmt.Sprintf("%s.part-%d", path, os.Getpid())
		defer func() { _ = os.RemoveAll(part) }()
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), create(part)); err != nil {
			return err
		}
		return os.Rename(part, path)
	}))
	if err := result.(func() error)(); err != nil {
		t.Fatal(err)
	}
	return path
}

func compile(t *testing.T, source, dir string) build {
	t.Helper()
	return build{source, once(t, filepath.Join(dir, "anode"), func(path string) error {
		_, err := output(source, "go", "build", "-buildvcs=false", "-o", path, "./cmd/anode")
		return err
	})}
}

// current builds this tree.
func current(t *testing.T) build {
	t.Helper()
	source, err := filepath.Abs(root)
	if err != nil {
		t.Fatal(err)
	}
	return compile(t, source, scratch)
}

// released builds the last release. The result stays in the user's cache, because a commit never
// changes.
func released(t *testing.T) build {
	t.Helper()
	hash, err := output(root, "git", "rev-parse", "--verify", lastRelease+"^{commit}")
	if err != nil {
		t.Fatalf("the history lacks release %s; in a shallow clone, run `git fetch --unshallow`: %v", lastRelease, err)
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		cache = scratch
	}
	dir := filepath.Join(cache, "anode-compat", strings.TrimSpace(hash))
	source := once(t, filepath.Join(dir, "source"), func(path string) error {
		archive := filepath.Join(scratch, lastRelease+".tar")
		if _, err := output(root, "git", "archive", "-o", archive, lastRelease); err != nil {
			return err
		}
		if err := os.Mkdir(path, 0o755); err != nil {
			return err
		}
		_, err := output(path, "tar", "-xf", archive)
		return err
	})
	return compile(t, source, dir)
}

// report fails for each thing that the last release offered and this tree does not, unless it is a
// known exception. A line of the exceptions is such a thing, or its beginning and a star.
func report(t *testing.T, missing []string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("testdata", lastRelease+".txt"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
	exceptions := strings.Split(string(text), "\n")
	for _, m := range missing {
		if !slices.ContainsFunc(exceptions, func(line string) bool {
			prefix, star := strings.CutSuffix(line, "*")
			return m == line || star && strings.HasPrefix(m, prefix)
		}) {
			t.Errorf("breaks %s: %s", lastRelease, m)
		}
	}
}
