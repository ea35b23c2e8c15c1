//go:build compat && linux

package upgrade

import (
	"errors"
	"math/big"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
)

const modulePath = "github.com/anodekv/anode"

// publicPackages are the packages whose names are promised. All others may change.
var publicPackages = []string{"client", "client/lock", "client/tuple", "client/anodetest", "client/otel"}

// The exported names of the public packages keep their meaning.
func TestGoAPI(t *testing.T) {
	t.Parallel()
	if os.Getenv("APIDIFF") == "" {
		t.Fatal("APIDIFF does not name the program apidiff: run `make compat`")
	}
	for _, dir := range publicPackages {
		if _, err := os.Stat(filepath.Join(released(t).source, dir)); errors.Is(err, os.ErrNotExist) {
			continue // it is newer than the release
		}
		changes, err := output(".", os.Getenv("APIDIFF"), "-incompatible", exportAPI(t, released(t), dir), exportAPI(t, current(t), dir))
		if err != nil {
			t.Fatal(err)
		}
		report(t, breaks(strings.ReplaceAll(changes, "- ", "- "+dir+".")))
	}
}

// exportAPI returns a file with the API of a package.
func exportAPI(t *testing.T, b build, dir string) string {
	program := os.Getenv("APIDIFF")
	name := strings.Join([]string{"package", filepath.Base(dir), runtime.Version(), filepath.Base(filepath.Dir(program)), "api"}, ".")
	return once(t, filepath.Join(filepath.Dir(b.anode), name), func(path string) error {
		_, err := output(filepath.Join(b.source, dir), program, "-w", path, filepath.Join(modulePath, dir))
		return err
	})
}

// limitChanged matches a new value of a constant that is a limit.
var limitChanged = regexp.MustCompile(`\b(?:Max\w*|\w*Limit): value changed from (\d+) to (\d+)$`)

// breaks returns the changes in the output of apidiff, except for limits that rise.
func breaks(changes string) (all []string) {
	for line := range strings.Lines(changes) {
		line = strings.TrimSpace(strings.TrimPrefix(line, "- "))
		if m := limitChanged.FindStringSubmatch(line); m != nil {
			from, _ := new(big.Int).SetString(m[1], 10)
			if to, _ := new(big.Int).SetString(m[2], 10); to.Cmp(from) > 0 {
				continue
			}
		}
		all = append(all, line)
	}
	return all
}

func TestOnlyLimitsMayRise(t *testing.T) {
	for change, want := range map[string]int{
		"- client.MaxKeyBytes: value changed from 4096 to 10000": 0,
		"- client.MaxKeyBytes: value changed from 4096 to 512":   1,
		"- client.Committed: value changed from 1 to 2":          1,
		"- client.MaxKeyBytes: removed":                          1,
	} {
		if got := len(breaks(change + "\n")); got != want {
			t.Errorf("%s: %d breaks, want %d", change, got, want)
		}
	}
}
