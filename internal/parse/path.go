package parse

import (
	"errors"
	"os"
	"regexp"
)

// forShell matches what a shell replaces in a path.
var forShell = regexp.MustCompile(`^~|\$[A-Za-z_{($]`)

// Path reads the name of a file. If a file has the name as it is written, that file is meant.
// Otherwise Path is [NewPath].
func Path(text string) (string, error) {
	if _, err := os.Lstat(text); err == nil {
		return text, nil
	}
	return NewPath(text)
}

// NewPath reads the name of a file that may be created. It refuses ~ and variables, because the
// path as it is written would name another place than the user means.
func NewPath(text string) (string, error) {
	path := Word(text)
	if forShell.MatchString(path) {
		return "", errors.New("~ and variables are not replaced: write the full path")
	}
	return path, nil
}
