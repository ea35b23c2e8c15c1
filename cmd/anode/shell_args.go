package main

import (
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/anodekv/anode/cmd/anode/internal/statement"
)

// shellArgs returns the words after the name of a command, so that the parser of flags takes none
// of its keys and values for a flag. If one begins with a dash, all of them move behind a "--".
func shellArgs(known *pflag.FlagSet, command statement.Command) []string {
	words := command.Words()
	var flags, operands []string
	dashed := false
	for i := 1; i < len(words); i++ {
		switch _, takesNext := lookUpFlag(known, words[i]); {
		case command.IsText(i):
			operands, dashed = append(operands, words[i]), dashed || strings.HasPrefix(words[i], "-")
		case words[i] == "-":
			operands = append(operands, words[i])
		case words[i] == "--":
			return slices.Concat(flags, []string{"--"}, operands, words[i+1:])
		case !takesNext:
			flags = append(flags, words[i])
		case i+1 == len(words):
			return append(flags, words[i]) // the parser reports the missing value
		default:
			flags = append(flags, words[i], words[i+1])
			i++
		}
	}
	if !dashed {
		return words[1:]
	}
	return slices.Concat(flags, []string{"--"}, operands)
}
