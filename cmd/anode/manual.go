package main

import (
	"cmp"
	"os"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"
)

func manualCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "manual DIRECTORY",
		Short: "Write manual pages",
		Long: `Write the help of each command into a directory, as a page for man. The
packages and archives have these pages already.

Exit codes:
  0  success
  1  failure`,
		Example:           "  anode manual ~/.local/share/man/man1",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: completeFirst(cobra.ShellCompDirectiveFilterDirs),
		RunE: func(cmd *cobra.Command, args []string) error {
			dir, err := pathArgument(args[0])
			if err != nil {
				return err
			}
			if err := os.MkdirAll(dir, 0o755); err != nil {
				return err
			}
			pages, err := writeManual(dir)
			if err != nil {
				return err
			}
			return printResult(cmd, map[string]int{"pages": pages}, "%d pages are in %s\n", pages, dir)
		},
	}
}

// listedCommands returns a command, and all below it that the help lists.
func listedCommands(cmd *cobra.Command) []*cobra.Command {
	all := []*cobra.Command{cmd}
	for _, c := range cmd.Commands() {
		if c.IsAvailableCommand() {
			all = append(all, listedCommands(c)...)
		}
	}
	return all
}

// writeManual writes a page for each listed command, and returns their number.
func writeManual(dir string) (int, error) {
	root := newRoot()
	root.InitDefaultCompletionCmd()
	all := listedCommands(root)
	for _, c := range all {
		// The generator reads the help as Markdown, and would join the lines of its tables.
		c.Long = "```\n" + cmp.Or(c.Long, c.Short) + "\n```"
		c.DisableAutoGenTag = true
	}
	b := readBuild()
	header := &doc.GenManHeader{Source: "anode " + b.Version}
	built, err := time.Parse(time.RFC3339, b.Time)
	if err == nil { // the same source gives the same pages
		header.Date = &built
	}
	return len(all), doc.GenManTree(root, header, dir)
}
