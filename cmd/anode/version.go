package main

import (
	"cmp"
	"fmt"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"
)

// version overrides the version that Go records. Builds outside of a repository set it:
// -ldflags "-X main.version=v1.2.3".
var version string

// build describes this binary.
type build struct {
	Version  string `json:"version"`
	Commit   string `json:"commit,omitempty"`
	Time     string `json:"time,omitempty"`
	Modified bool   `json:"modified,omitempty"`
	Go       string `json:"go"`
	Platform string `json:"platform"`
}

func versionCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "version",
		Short: "Show the version",
		Long: `Show the version of this binary, the commit and the Go version.

Exit codes:
  0  success`,
		Example: `  anode version
  anode version -o json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			b := readBuild()
			if outputOf(cmd) == "json" {
				return printJSON(b)
			}
			fmt.Printf("anode %s\n", b)
			return nil
		},
	}
	return cmd
}

func readBuild() build {
	b := build{Version: version, Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH}
	if info, ok := debug.ReadBuildInfo(); ok {
		b.Version = cmp.Or(b.Version, info.Main.Version)
		for _, s := range info.Settings {
			switch s.Key {
			case "vcs.revision":
				b.Commit = s.Value
			case "vcs.time":
				b.Time = s.Value
			case "vcs.modified":
				b.Modified = s.Value == "true"
			}
		}
	}
	b.Version = cmp.Or(b.Version, "unknown")
	return b
}

func (b build) String() string {
	out := b.Version
	if b.Commit != "" {
		out += fmt.Sprintf(", commit %.12s of %s", b.Commit, b.Time)
	}
	if b.Modified {
		out += " with changes"
	}
	return fmt.Sprintf("%s, %s, %s", out, b.Go, b.Platform)
}
