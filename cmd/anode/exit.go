package main

import (
	"errors"
	"regexp"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/cmd/anode/internal/statement"
	"github.com/anodekv/anode/internal/printable"
)

// Exit codes other than 0. The help of each command lists those that it uses.
const (
	exitFailure = 1
	exitNo      = 2 // the answer is no: a key does not exist, or a comparison failed
	exitUnknown = 3 // a change may have been made
)

// errNo is wrapped by errors that are an answer of the cluster, and not a failure.
type errNo struct{ error }

func exitCode(err error) int {
	switch {
	case errors.As(err, new(errNo)), errors.Is(err, statement.ErrCheck):
		return exitNo
	case errors.Is(err, client.ErrOutcomeUnknown), errors.As(err, new(errPartial)):
		return exitUnknown
	}
	return exitFailure
}

var prefixes = regexp.MustCompile(`(^|\n|: )anode: `)

// message returns the text of an error for the terminal. Errors of the client library begin with
// "anode: " as well. The message has that prefix once.
func message(err error) string {
	return "anode: " + printable.Lines(prefixes.ReplaceAllString(err.Error(), "$1"))
}
