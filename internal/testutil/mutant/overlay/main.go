// Command overlay writes the Go sources that the mutants' edits change, and the list by which the
// go command uses them in place of the module's:
//
//	go run ./internal/testutil/mutant/overlay /tmp/mutants
//	go test -overlay /tmp/mutants/overlay.json -tags mutants -run Mutant ./paxos
package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage, in the root of the module: go run ./internal/testutil/mutant/overlay DIRECTORY")
		os.Exit(2)
	}
	if err := write(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func write(to string) error {
	replace := map[string]string{}
	add := func(path string, source []byte) error {
		original, err := filepath.Abs(path)
		if err != nil {
			return err
		}
		replace[original] = filepath.Join(to, path)
		if err := os.MkdirAll(filepath.Dir(replace[original]), 0o755); err != nil {
			return err
		}
		return os.WriteFile(replace[original], source, 0o644)
	}
	packages, err := mutant.Packages(".")
	if err != nil {
		return err
	}
	for _, dir := range packages {
		edited, err := mutant.ApplyAll(dir)
		if err != nil {
			return err
		}
		for path, source := range edited {
			if err := add(path, source); err != nil {
				return err
			}
		}
	}
	if err := add("internal/testutil/mutant/edited.go", []byte("package mutant\n\nconst edited = true\n")); err != nil {
		return err
	}
	list, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(to, "overlay.json"), list, 0o644)
}
