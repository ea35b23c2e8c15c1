package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/cmd/anode/internal/statement"
)

// The command line takes keys as they are, and cannot have byte 0 at all. `anode scan` prints some
// keys in quotes and with escapes. A user who pastes such a key names another one.

// spellingHint returns a line of advice if a word is how `anode scan` prints another key, or "".
// The shell of the system may have removed the quotes.
func spellingHint(word string) string {
	printed := `"` + word + `"`
	if strings.HasPrefix(word, `"`) {
		printed = strings.TrimSuffix(word, `"`) + `"` // a prefix may lack the last quote
	}
	if key, err := strconv.Unquote(printed); err != nil || key == word || statement.Quote(key) != printed {
		return ""
	}
	return fmt.Sprintf("Hint: quotes and backslashes count as a part of the key here; "+
		"for the key that 'anode scan' prints as %.256s, write that, with its quotes, in 'anode shell'\n", printed)
}

// hintAtSpelling prints the hint for the first of some keys that has one, unless that key exists.
func hintAtSpelling(ctx context.Context, db *client.Client, keys ...string) error {
	for _, key := range keys {
		if hint := spellingHint(key); hint != "" {
			values, err := db.GetMulti(ctx, key)
			if err == nil && values[0] == nil {
				fmt.Fprint(os.Stderr, hint)
			}
			return err
		}
	}
	return nil
}
