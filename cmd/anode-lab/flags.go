package main

import (
	"errors"
	"math/big"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// readDecimals makes the whole numbers in the flags of a command, and of those below it, decimal.
// pflag alone would run the seed 8 for 010.
func readDecimals(cmd *cobra.Command) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if slices.Contains([]string{"int", "int64", "uint64"}, f.Value.Type()) {
			f.Value = decimal{f.Value}
		}
	})
	for _, c := range cmd.Commands() {
		readDecimals(c)
	}
}

type decimal struct{ pflag.Value }

func (d decimal) Set(text string) error {
	number, ok := new(big.Int).SetString(text, 10)
	if !ok {
		return errors.New("write a whole number in decimal digits")
	}
	return d.Value.Set(number.String())
}
