package main

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/anodekv/anode/internal/parse"
)

var (
	// selectors choose the data that a command changes. A second value must not replace the first.
	selectors = []string{"shard", "at"}
	// neverEmpty are flags whose empty value would stand for the default. It usually comes from a
	// variable of the shell that is not set.
	neverEmpty = []string{"at", "listen", "interface", "unit"}

	errEmptyFlag = errors.New("it is empty: write a value, or leave the flag out")
)

// checkFlags makes the flags of a command, and of those below it, accept the same values as
// variables and files. pflag alone would read 010 as 8, and refuse 7d.
func checkFlags(cmd *cobra.Command) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if reflect.Indirect(reflect.ValueOf(f.Value)).Type().PkgPath() != reflect.TypeFor[pflag.Flag]().PkgPath() {
			return // a type of ours reads its values itself
		}
		f.Value = checkedValue{f.Value, f}
		// The help leaves out a default that is zero, and now knows it only by this text.
		if zero, ok := map[string]string{"0s": "0", "[]": ""}[f.DefValue]; ok {
			f.DefValue = zero
		}
	})
	for _, c := range cmd.Commands() {
		checkFlags(c)
	}
}

// checkedValue is the value of a flag after [checkFlags].
type checkedValue struct {
	pflag.Value
	flag *pflag.Flag
}

func (v checkedValue) Set(text string) error {
	plain, err := v.plain(text)
	if err != nil {
		return err
	}
	before := v.String()
	if err := v.Value.Set(plain); err != nil {
		return err
	}
	if v.flag.Changed && slices.Contains(selectors, v.flag.Name) && before != v.String() {
		return fmt.Errorf("the flag takes one value, and is %s already: run the command once for each", before)
	}
	return nil
}

// plain returns a value in a spelling that pflag cannot misread.
func (v checkedValue) plain(text string) (string, error) {
	switch kind := v.Type(); {
	case kind == "duration":
		return printed(parse.Duration(text))
	case kind == "bool":
		return printed(parse.Bool(text))
	case kind == "int" && strings.HasSuffix(v.flag.Name, "-bytes"):
		return printed(parse.Size(text))
	case strings.HasPrefix(kind, "int"):
		return printed(parse.Int(text))
	case strings.HasPrefix(kind, "uint"):
		return printed(parse.Uint(text))
	case kind == "stringSlice" && len(parse.List(text)) > 0:
		return strings.Join(parse.List(text), ","), nil
	case kind == "stringSlice", slices.Contains(neverEmpty, v.flag.Name) && parse.Word(text) == "":
		return "", errEmptyFlag
	}
	return text, nil
}

func printed[T any](v T, err error) (string, error) { return fmt.Sprint(v), err }
