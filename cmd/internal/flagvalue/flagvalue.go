// Package flagvalue makes the flags of commands read their values with package input, so that a
// flag accepts the same as a variable or a file. Commands declare their flags as usual.
package flagvalue

import (
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/anodekv/anode/internal/base/input"
)

var (
	// selectors choose the data that a command changes. A second value must not replace the first.
	selectors = []string{"shard", "at"}
	// neverEmpty are flags whose empty value would stand for the default. It usually comes from a
	// variable of the shell that is not set.
	neverEmpty = []string{"at", "listen", "interface", "unit"}

	// ErrEmpty is the error for an empty value.
	ErrEmpty = errors.New("it is empty: write a value, or leave the flag out")
)

// phrases is the annotation of a list whose items may contain spaces.
const phrases = "phrases"

// Phrases marks lists whose items may contain spaces. Only commas separate them.
func Phrases(flags *pflag.FlagSet, names ...string) {
	for _, name := range names {
		flags.Lookup(name).Annotations = map[string][]string{phrases: nil}
	}
}

// Wrap replaces the readers of all flags of a command and of the commands below it. Values of
// other types than those of pflag keep their own.
func Wrap(cmd *cobra.Command) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if reflect.Indirect(reflect.ValueOf(f.Value)).Type().PkgPath() != reflect.TypeFor[pflag.Flag]().PkgPath() {
			return
		}
		if slice, ok := f.Value.(pflag.SliceValue); ok {
			_, spaces := f.Annotations[phrases]
			f.Value = &list{f.Value, slice, f.Name, spaces}
		} else {
			f.Value = &single{Value: f.Value, name: f.Name, warnings: cmd.ErrOrStderr}
		}
		// The help leaves out a default that is zero, and now knows it only by this text.
		if zero, ok := map[string]string{"0s": "0", "[]": ""}[f.DefValue]; ok {
			f.DefValue = zero
		}
	})
	for _, c := range cmd.Commands() {
		Wrap(c)
	}
}

// single is a flag with one value.
type single struct {
	pflag.Value
	name     string
	warnings func() io.Writer
	set      bool
}

func (s *single) Set(text string) error {
	plain, err := plain(s.name, s.Type(), text)
	if err != nil {
		return err
	}
	before := s.String()
	if err := s.Value.Set(plain); err != nil {
		if errors.Is(err, strconv.ErrRange) {
			return errors.New("the number is too large")
		}
		return err
	}
	if s.set && before != s.String() {
		if slices.Contains(selectors, s.name) {
			return fmt.Errorf("the flag takes one value, and is %s already: run the command once for each", before)
		}
		// Aliases and scripts override their own flags in this way.
		fmt.Fprintf(s.warnings(), "warning: --%s is given twice: %q counts, and %q does not\n", s.name, s.String(), before)
	}
	s.set = true
	return nil
}

// list is a flag with several values. Each use of the flag adds some.
type list struct {
	pflag.Value
	pflag.SliceValue
	name    string
	phrases bool
}

func (l *list) Set(text string) error {
	if l.phrases {
		return l.Value.Set(text)
	}
	items := input.List(text)
	if len(items) == 0 {
		return ErrEmpty
	}
	for _, item := range items {
		plain, err := plain(l.name, strings.TrimSuffix(l.Type(), "Slice"), item)
		if err != nil {
			return err
		}
		if err := l.Value.Set(plain); err != nil {
			return err
		}
	}
	return nil
}

// plain returns a value in the one spelling that pflag cannot misread.
func plain(name, kind, text string) (string, error) {
	switch kind {
	case "duration":
		return printed(input.Duration(text))
	case "bool":
		return printed(input.Bool(text))
	case "int", "int32", "int64":
		if strings.HasSuffix(name, "-bytes") {
			return printed(input.Size(text))
		}
		return printed(input.Int(text))
	case "uint", "uint16", "uint32", "uint64":
		return printed(input.Uint(text))
	case "float64":
		n, err := input.Number(text)
		if err != nil {
			return "", err
		}
		f, _ := n.Float64() // the nearest one will do
		return fmt.Sprint(f), nil
	}
	if slices.Contains(neverEmpty, name) && input.Word(text) == "" {
		return "", ErrEmpty
	}
	return text, nil
}

func printed[T any](v T, err error) (string, error) { return fmt.Sprint(v), err }
