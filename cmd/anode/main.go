// Command anode runs and operates clusters of anode, a transactional key-value store.
package main

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/cmd/anode/internal/crash"
	"github.com/anodekv/anode/cmd/anode/internal/statement"
)

func main() {
	crash.Abort()
	root := newRoot()
	if os.Getpid() == 1 && !runsServer(root) {
		if code, err := crash.InChild(); err == nil {
			os.Exit(code)
		}
	}
	if err := execute(root, func(c *cobra.Command) string { return c.CommandPath() + " --help" }); err != nil {
		os.Exit(exitCode(err))
	}
}

// runsServer reports whether the command line starts a server. No exit code of a server is an
// answer.
func runsServer(root *cobra.Command) bool {
	cmd, _, err := root.Find(os.Args[1:])
	for err == nil && cmd.HasParent() && cmd.Parent() != root {
		cmd = cmd.Parent()
	}
	return err == nil && slices.Contains([]string{"serve", "redis", "demo", "statefulset"}, cmd.Name())
}

// execute runs a command, and prints its error. help returns what shows the help of a command.
func execute(root *cobra.Command, help func(*cobra.Command) string) error {
	accepted := false
	root.PersistentPreRun = func(*cobra.Command, []string) { accepted = true }
	cmd, err := root.ExecuteC()
	defer flushOutput(cmd)
	if err == nil {
		return nil
	}
	fmt.Fprintln(cmd.ErrOrStderr(), aimedMessage(cmd, suggest(cmd, err)))
	if !accepted || cmd.ValidateRequiredFlags() != nil || cmd.ValidateFlagGroups() != nil { // the command line is wrong
		if cmd.Runnable() {
			fmt.Fprintln(os.Stderr, "Usage:", cmd.UseLine())
		}
		fmt.Fprintf(os.Stderr, "See '%s'.\n", help(cmd))
	}
	return err
}

// suggest adds to the error for an unknown command which one the user can have meant.
func suggest(parent *cobra.Command, err error) error {
	var name string
	if n, _ := fmt.Sscanf(err.Error(), "unknown command %q", &name); n == 0 ||
		!strings.HasSuffix(err.Error(), fmt.Sprintf(" for %q", parent.CommandPath())) {
		return err
	}
	var known []string
	for _, c := range parent.Commands() {
		if slices.Contains(c.SuggestFor, name) {
			known, name = []string{c.Name()}, c.Name()
			break
		}
		known = append(known, c.Name())
	}
	if meant := statement.Nearest(name, known); meant != "" {
		return fmt.Errorf("%w: do you mean '%s'?", err, meant)
	}
	return err
}

func newRoot() *cobra.Command {
	root := &cobra.Command{
		Use:   "anode",
		Short: "Transactional, replicated, in-memory key-value store",
		Long: `anode is a transactional, replicated key-value store. Nodes serve their data
from memory, and keep a write-ahead log and checkpoints on disk.

To try it, start a cluster in one process and use it from another terminal:

  anode demo --listen 127.0.0.1:7000
  anode put greeting hello

Most flags can also be set by an environment variable, which the help shows in
brackets, or in the file that --config names. A flag overrides the variable,
and the variable overrides the file.

Exit codes:
  0  success
  1  failure
  2  the answer is no, for example because a key does not exist
  3  outcome unknown: a change may have been made

A crash ends with the signal SIGABRT, which shells report as 134. A change may
have been made then, too.`,
		Version: readBuild().String(),
	}
	root.SetVersionTemplate("anode {{.Version}}\n")
	root.DisableSuggestions = true // see suggest
	root.CompletionOptions.SetDefaultShellCompDirective(cobra.ShellCompDirectiveNoFileComp)
	addKeyCommands(root, append(keyCommands(), shellCommand)...)
	addGroup(root, "nodes", "Nodes and clusters:", demoCommand(), setupCommand(), serveCommand(), redisCommand(), configCommand(),
		doctorCommand(), statusCommand(), topCommand(), healthCommand(), offloadCommand(),
		commitCommand(), recoverCommand(), nodeCommand(), rebalanceCommand(), userCommand())
	root.AddCommand(benchCommand(), versionCommand(), manualCommand(), statefulSetCommand())
	return finishRoot(root)
}

// finishRoot adds what the command line and the shell have in common to a root with its commands.
func finishRoot(root *cobra.Command) *cobra.Command {
	root.SilenceUsage, root.SilenceErrors = true, true
	// The descriptions of flags must fit a terminal.
	root.SetUsageTemplate(strings.ReplaceAll(root.UsageTemplate(), "Flags.FlagUsages", "Flags.FlagUsagesWrapped 80"))
	root.SetFlagErrorFunc(explainFlag)
	addOutputFlags(root)
	checkFlags(root)
	return root
}

// keyCommands returns the functions that make the commands that `anode shell` takes, too.
func keyCommands() []func() *cobra.Command {
	return []func() *cobra.Command{
		getCommand, putCommand, deleteCommand, casCommand, addCommand, appendCommand,
		scanCommand, countCommand, watchCommand,
		txnCommand, dumpCommand, backupCommand, restoreCommand,
	}
}

// addKeyCommands adds the group of the commands that some functions make.
func addKeyCommands(root *cobra.Command, makers ...func() *cobra.Command) {
	var commands []*cobra.Command
	for _, newCommand := range makers {
		commands = append(commands, newCommand())
	}
	addGroup(root, "keys", "Data and backups:", commands...)
}

// parentCommand returns a command that only has others below it, and shows its help.
func parentCommand(name, short, long string) *cobra.Command {
	return &cobra.Command{
		Use:   name,
		Short: short,
		Long:  long,
		Args:  cobra.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
		// It takes no flags of its own.
		DisableFlagsInUseLine: true,
	}
}

// addGroup adds commands that the help lists under one title.
func addGroup(root *cobra.Command, id, title string, commands ...*cobra.Command) {
	root.AddGroup(&cobra.Group{ID: id, Title: title})
	for _, c := range commands {
		c.GroupID = id
		root.AddCommand(c)
	}
}
