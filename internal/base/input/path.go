package input

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/user"
	"regexp"
	"strings"
)

var (
	variable     = regexp.MustCompile(`\$(\$|[A-Za-z_]\w*|\{[^}]*\}?|\()`)
	variableName = regexp.MustCompile(`^\$(?:(\w+)|\{(\w+)\})$`)
)

// Path reads the name of a file, see [Expand]. If a file has the name as it is written, that file
// is meant.
func Path(text string) (string, error) {
	if _, err := os.Lstat(text); err == nil {
		return text, nil
	}
	return Expand(text)
}

// Expand replaces ~, ~USER, $NAME and ${NAME} in a path, as a shell does. $$ stands for $. A
// variable that is not set is an error, because the rest of the path would name another place.
func Expand(text string) (path string, err error) {
	path, home := Word(text), ""
	if rest, tilde := strings.CutPrefix(path, "~"); tilde {
		name, _, _ := strings.Cut(rest, "/")
		if home, err = homeOf(name); err != nil {
			return "", err
		}
		path = rest[len(name):]
	}
	path = variable.ReplaceAllStringFunc(path, func(written string) string {
		if written == "$$" {
			return "$"
		}
		name := variableName.FindStringSubmatch(written)
		if name == nil {
			err = errors.New("only $NAME and ${NAME} are replaced: write the full path, and $$ for a $")
			return ""
		}
		value := os.Getenv(name[1] + name[2])
		if value == "" {
			err = cmp.Or(err, fmt.Errorf("the variable %s is not set: write the full path, and $$ for a $", name[1]+name[2]))
		}
		return value
	})
	if err != nil {
		return "", err
	}
	return home + path, nil
}

// homeOf returns the home directory of a user, or of this one if name is empty.
func homeOf(name string) (string, error) {
	if name == "" {
		home, err := os.UserHomeDir()
		if err != nil {
			return "", fmt.Errorf("~ cannot be replaced, because %w: write the full path", err)
		}
		return home, nil
	}
	u, err := user.Lookup(name)
	if err != nil || u.HomeDir == "" {
		return "", fmt.Errorf("~%s cannot be replaced, because no such user has a home directory: write the full path", name)
	}
	return u.HomeDir, nil
}
