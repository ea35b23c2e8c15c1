package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/anodekv/anode/internal/parse"
	"github.com/anodekv/anode/internal/printable"
)

// choice is the value of a flag that accepts one of a few words.
type choice struct {
	value   *string
	allowed []string
}

func (c *choice) String() string { return *c.value }

func (c *choice) Type() string { return strings.Join(c.allowed, "|") }

func (c *choice) Set(text string) error {
	word, err := parse.Choice(text, c.allowed...)
	if err == nil {
		*c.value = word
	}
	return err
}

// choiceArgument accepts one argument of a command's ValidArgs, and replaces it by its spelling
// there.
func choiceArgument(cmd *cobra.Command, args []string) error {
	if err := cobra.ExactArgs(1)(cmd, args); err != nil {
		return err
	}
	if word, err := parse.Choice(args[0], cmd.ValidArgs...); err == nil {
		args[0] = word
	}
	return cobra.OnlyValidArgs(cmd, args)
}

// serverList is the value of --servers. Each use of the flag adds some.
type serverList []string

func (l *serverList) Type() string { return "string" }

func (l *serverList) String() string { return strings.Join(*l, ",") }

func (l *serverList) Set(text string) error {
	servers := parse.List(text)
	if *l = append(*l, servers...); len(servers) == 0 {
		return errEmptyFlag
	}
	return nil
}

// pathArgument reads the name of a file. It refuses a ~ or a variable at its start, which
// `anode shell`, systemd and quotes leave there.
func pathArgument(text string) (string, error) {
	if text == "" {
		return "", errors.New("the name of the file or directory is empty")
	}
	if text[0] != '~' && text[0] != '$' {
		return text, nil
	}
	path, err := parse.Path(text)
	if err != nil {
		return "", fmt.Errorf("%s: %w", text, err)
	}
	return path, nil
}

// configPath returns the value of --config. An empty one can only switch ANODE_CONFIG off.
func configPath(cmd *cobra.Command) (string, error) {
	f := cmd.Flag("config")
	if f.Changed && f.Value.String() == "" && os.Getenv("ANODE_CONFIG") == "" {
		return "", fmt.Errorf("--config: %w", errEmptyFlag)
	}
	return f.Value.String(), nil
}

func printWarnings(warnings []string) {
	for _, w := range warnings {
		fmt.Fprintln(os.Stderr, "warning:", printable.Line(w))
	}
}

// choiceFlag adds a flag that accepts one of a few words. The shell completes them.
func choiceFlag(cmd *cobra.Command, value *string, name, short, preset, usage string, allowed ...string) {
	*value = preset
	cmd.Flags().VarP(&choice{value, allowed}, name, short, usage)
	complete(cmd, name, cobra.ShellCompDirectiveNoFileComp, allowed...)
}

// addOutputFlags adds --output to the commands below a parent. Those with other formats than text
// and JSON have their own.
func addOutputFlags(parent *cobra.Command) {
	for _, cmd := range parent.Commands() {
		if cmd.HasSubCommands() {
			addOutputFlags(cmd)
		} else if cmd.Flags().Lookup("output") == nil {
			choiceFlag(cmd, new(string), "output", "o", "text", "output format", "text", "json")
		}
	}
}

// outputOf returns the value of --output.
func outputOf(cmd *cobra.Command) string { return cmd.Flag("output").Value.String() }

// printResult prints the result of a command: a value as one line of JSON, or else a text.
func printResult(cmd *cobra.Command, v any, format string, args ...any) error {
	if outputOf(cmd) == "json" {
		return printable.JSON(cmd.OutOrStdout(), v)
	}
	_, err := fmt.Fprintf(cmd.OutOrStdout(), format, args...)
	return err
}

// printJSON prints a value as one line of JSON.
func printJSON(v any) error { return printable.JSON(os.Stdout, v) }

// offloadFlag adds --offload, for commands that start nodes.
func offloadFlag(cmd *cobra.Command, value *string, preset, more string) {
	choiceFlag(cmd, value, "offload", "", preset, "use kernel offloads if possible (auto), always (on) or never (off)"+more, "auto", "on", "off")
}

// serveFlags adds the flags of commands that read the configuration of a node.
func serveFlags(cmd *cobra.Command) {
	fileFlag(cmd, "config", os.Getenv("ANODE_CONFIG"), "configuration `file` [$ANODE_CONFIG]")
	cmd.Flags().String("node", "", "`name` of this node [$ANODE_NODE]")
	cmd.Flags().String("data-dir", "", "`directory` for the node's state [$ANODE_DATA_DIR]")
	complete(cmd, "data-dir", cobra.ShellCompDirectiveFilterDirs)
	fileFlag(cmd, "key-file", "", "`file` with the cluster's keys [$ANODE_KEY_FILE]")
}

// fileFlag adds a flag for the name of a file.
func fileFlag(cmd *cobra.Command, name, preset, usage string) {
	cmd.Flags().String(name, preset, usage)
	complete(cmd, name, cobra.ShellCompDirectiveDefault)
}

// complete says what the shell offers for the value of a flag.
func complete(cmd *cobra.Command, name string, directive cobra.ShellCompDirective, words ...string) {
	_ = cmd.RegisterFlagCompletionFunc(name, cobra.FixedCompletions(words, directive)) // it fails only if there is no such flag
}

// completeFirst says what the shell offers for the only argument of a command.
func completeFirst(directive cobra.ShellCompDirective) cobra.CompletionFunc {
	return func(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return nil, directive
	}
}

// changed returns those of the named flags that the user has set.
func changed(cmd *cobra.Command, names ...string) map[string]string {
	out := map[string]string{}
	for _, name := range names {
		if f := cmd.Flags().Lookup(name); f != nil && f.Changed {
			out[name] = f.Value.String()
		}
	}
	return out
}

// progressWriter returns where to print the progress of a command: standard error if it is a
// terminal.
func progressWriter() io.Writer {
	if isTerminal(os.Stderr) {
		return os.Stderr
	}
	return io.Discard
}

func isTerminal(f *os.File) bool { return term.IsTerminal(int(f.Fd())) }
