package main

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/cmd/anode/internal/statement"
	"github.com/anodekv/anode/internal/printable"
)

// A user may paste the command in a hint. It must then have the same words, and reach the same
// cluster, as the command that has printed it.

// typed returns words as the user must type them: in `anode shell`, or in the shell of the system.
func typed(cmd *cobra.Command, words ...string) string {
	if shellOf(cmd) == nil {
		return printable.Shell(words...)
	}
	var all []string
	for _, word := range words {
		if !statement.IsPlain(word) { // a flag in quotes would be text
			word = statement.Quote(word)
		}
		all = append(all, word)
	}
	return strings.Join(all, " ")
}

// reachFlags returns the flags with which the user has named the cluster.
func reachFlags(cmd *cobra.Command) (words []string) {
	for _, name := range []string{"config", "servers", "key-file", "transport"} {
		if f := cmd.Flags().Lookup(name); f != nil && f.Changed {
			words = append(words, "--"+name, f.Value.String())
		}
	}
	return words
}

// changingCommand matches a command in a hint that changes a cluster, up to its first flag or
// argument.
var changingCommand = regexp.MustCompile("(['`]|run: )anode (restore --abandon|rebalance|node (drain|undrain|remove)|user (add|rotate|set|revoke|sync))\\b")

// aimedMessage returns the message of an error. The commands in its hints get the flags that name
// the cluster, or a pasted one would change the default cluster. The hint of a denial stays as it
// is, because it is for an admin, who has other flags.
func aimedMessage(cmd *cobra.Command, err error) string {
	text, reach := message(err), reachFlags(cmd)
	start := strings.Index(text, "\nHint: ")
	if reach == nil || start < 0 || cmd.Flag("servers") == nil || errors.Is(err, client.ErrDenied) {
		return text
	}
	return text[:start] + changingCommand.ReplaceAllStringFunc(text[start:], func(command string) string {
		return command + " " + typed(cmd, reach...)
	})
}

// replacedFlags has, for the names that people try, the flag that does what they mean.
var replacedFlags = map[string]string{"group": "shard", "node": "admin"}

// explainFlag adds a hint to the error for an unknown flag, which may be a key or a value. The hint
// repeats the command line with its known flags first.
func explainFlag(cmd *cobra.Command, err error) error {
	var unknown *pflag.NotExistError
	if !errors.As(err, &unknown) {
		return err
	}
	if name := replacedFlags[unknown.GetSpecifiedName()]; cmd.Flag(name) != nil {
		return fmt.Errorf("%w: use --%s", err, name)
	}
	if cmd.GroupID != "keys" {
		return err
	}
	line := os.Args[1:]
	if s := shellOf(cmd); s != nil {
		line = s.words
	}
	if i := slices.Index(line, cmd.CalledAs()); i >= 0 {
		line = slices.Concat(line[:i], line[i+1:])
	}
	flags, operands := splitFlags(cmd.Flags(), line)
	const hint = "Hint: write -- before keys and values that begin with a dash"
	if cmd.Name() == "delete" && len(operands) > 1 { // a flag such as --dry-run may be meant to spare the other keys
		return fmt.Errorf("%w\n%s", err, hint)
	}
	return fmt.Errorf("%w\n%s: %s", err, hint,
		typed(cmd, slices.Concat([]string{"anode", cmd.Name()}, flags, []string{"--"}, operands)...))
}

// splitFlags separates the known flags of a command line, with their values, from the other words.
func splitFlags(known *pflag.FlagSet, line []string) (flags, operands []string) {
	for i := 0; i < len(line); i++ {
		word := line[i]
		if word == "--" {
			return flags, append(operands, line[i+1:]...)
		}
		switch f, takesNext := lookUpFlag(known, word); {
		case f == nil:
			operands = append(operands, word)
		case !takesNext || i+1 == len(line):
			flags = append(flags, word)
		default:
			i++
			flags = append(flags, word, line[i])
		}
	}
	return flags, operands
}

// lookUpFlag returns the flag that a word sets, or nil, and whether the next word is its value.
func lookUpFlag(known *pflag.FlagSet, word string) (f *pflag.Flag, takesNext bool) {
	var hasValue bool
	if name, long := strings.CutPrefix(word, "--"); long {
		name, _, hasValue = strings.Cut(name, "=")
		f = known.Lookup(name)
	} else if len(word) > 1 && word[0] == '-' {
		if f, hasValue = known.ShorthandLookup(word[1:2]), len(word) > 2; f != nil && hasValue && f.NoOptDefVal != "" {
			f = nil // such as -hello
		}
	}
	return f, f != nil && !hasValue && f.NoOptDefVal == ""
}
