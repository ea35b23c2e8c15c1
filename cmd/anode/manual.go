package main

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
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
			all := listedCommands(cmd.Root())
			for _, c := range all {
				if err := os.WriteFile(filepath.Join(dir, pageName(c)+".1"), []byte(manualPage(c)), 0o644); err != nil {
					return err
				}
			}
			return printResult(cmd, map[string]int{"pages": len(all)}, "%d pages are in %s\n", len(all), dir)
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

func pageName(cmd *cobra.Command) string { return strings.ReplaceAll(cmd.CommandPath(), " ", "-") }

// manualPage returns the help of a command in roff. Cobra's generator would read the help as
// Markdown, and join the lines of its tables.
func manualPage(cmd *cobra.Command) string {
	var page strings.Builder
	section := func(title, text string) {
		if text == "" {
			return
		}
		fmt.Fprintf(&page, ".SH %s\n", title)
		for paragraph := range strings.SplitSeq(strings.TrimRight(text, "\n"), "\n\n") {
			format := ".PP\n%s\n"
			if lines := "\n" + paragraph; strings.Contains(lines, "\n ") || strings.Contains(lines, "\n\t") {
				format = ".PP\n.nf\n%s\n.fi\n" // keep the lines
			}
			fmt.Fprintf(&page, format, roff(paragraph))
		}
	}
	b := readBuild()
	fmt.Fprintf(&page, ".TH %s 1 \"%.10s\" \"anode %s\"\n.nh\n.ad l\n", strings.ToUpper(pageName(cmd)), b.Time, b.Version)
	fmt.Fprintf(&page, ".SH NAME\n%s \\- %s\n", pageName(cmd), roff(cmd.Short))
	if cmd.HasAvailableSubCommands() {
		section("SYNOPSIS", cmd.CommandPath()+" COMMAND")
	} else {
		section("SYNOPSIS", strings.ReplaceAll(cmd.UseLine(), "\n  ", "\n\n"))
	}
	description, exitCodes, _ := strings.Cut(cmp.Or(cmd.Long, cmd.Short), "\n\nExit codes:\n")
	section("DESCRIPTION", description)
	section("OPTIONS", cmd.LocalFlags().FlagUsagesWrapped(72))
	section("EXIT STATUS", exitCodes)
	section("EXAMPLES", cmd.Example)
	page.WriteString(".SH SEE ALSO\n")
	related := listedCommands(cmd)[1:]
	if cmd.HasParent() {
		related = append(related, cmd.Parent())
	}
	for _, c := range related {
		fmt.Fprintf(&page, ".TP\n.BR %s (1)\n%s\n", roff(pageName(c)), roff(c.Short))
	}
	return page.String()
}

// roff escapes a text, so that a shell takes what is copied from the page.
func roff(text string) string {
	return strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, "`", `\(ga`, "^", `\(ha`, "~", `\(ti`, "\n.", "\n\\&.").Replace("\n" + text)[1:]
}
