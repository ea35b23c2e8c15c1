package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/cmd/anode/internal/statement"
)

// prefixFlag is --prefix. Alone it says that an argument is a prefix. It also takes one after "=".
type prefixFlag struct {
	alone  int
	values []string
}

func (p *prefixFlag) Type() string   { return "bool" }
func (p *prefixFlag) String() string { return fmt.Sprint(p.alone > 0 || len(p.values) > 0) }

func (p *prefixFlag) Set(text string) error {
	if text == "true" {
		p.alone++
	} else {
		p.values = append(p.values, text)
	}
	return nil
}

// prefixes returns the prefixes of a command line. Each needs its own flag, so that a key beside a
// prefix is never taken for one.
func (p *prefixFlag) prefixes(args []string) ([]string, error) {
	all := slices.Concat(p.values, args)
	switch {
	case len(args) < p.alone:
		return nil, errors.New("--prefix needs a prefix: anode delete --prefix user/")
	case len(args) > p.alone:
		return nil, errors.New("keys and prefixes cannot be mixed: write --prefix before each prefix, and delete keys with another command")
	case slices.Contains(all, ""):
		return nil, errors.New("the prefix is empty, and would delete all keys; nothing was changed")
	}
	return all, nil
}

// deletePrefixes deletes all keys that begin with one of the prefixes, and prints how many.
func deletePrefixes(ctx context.Context, cmd *cobra.Command, db *client.Client, timeout time.Duration, prefixes []string) error {
	total := 0
	for _, prefix := range prefixes {
		before := total
		err := extra.Of(db).DeleteInSteps(ctx, prefix, timeout, func(keys int) {
			total += keys
			fmt.Fprintf(progressWriter(), "%d keys\r", total)
		})
		if err != nil && total == 0 {
			return unchanged(err)
		} else if err != nil {
			return fmt.Errorf("%w; %d keys were deleted before: repeat the command for the rest", err, total)
		}
		if total == before {
			hintAtPattern(prefix)
		}
		result := map[string]any{"prefix": prefix, "result": "deleted", "keys": total - before}
		if err := printResult(cmd, result, "deleted: %d keys that begin with %s\n", total-before, statement.Quote(prefix)); err != nil {
			return err
		}
	}
	return nil
}

// hintAtPattern explains why no key begins with a prefix, if the prefix looks like a pattern, or
// was pasted with its quotes or escapes.
func hintAtPattern(prefix string) {
	if hint := spellingHint(prefix); hint != "" {
		fmt.Fprint(os.Stderr, hint)
	} else if before, _, found := strings.Cut(prefix, "*"); found {
		fmt.Fprintf(os.Stderr, "Hint: * is no wildcard; the prefix %s selects all keys that begin with it\n", statement.Quote(before))
	}
}

// hintAtPrefix returns a hint for the first of some keys that looks like a pattern or a folder and
// does not exist, or "".
func hintAtPrefix(ctx context.Context, cmd *cobra.Command, db *client.Client, keys []string) (string, error) {
	i := slices.IndexFunc(keys, func(key string) bool { return strings.Contains(key, "*") || strings.HasSuffix(key, "/") })
	if i < 0 {
		return "", nil
	}
	values, err := db.GetMulti(ctx, keys[i])
	if err != nil || values[0] != nil {
		return "", err
	}
	prefix := strings.TrimRight(keys[i], "*")
	if prefix == "" || strings.Contains(prefix, "*") {
		prefix = "PREFIX"
	}
	words := slices.Concat([]string{"anode", "delete"}, reachFlags(cmd), []string{"--prefix"})
	if strings.HasPrefix(prefix, "-") {
		words = append(words, "--")
	}
	return fmt.Sprintf("Hint: there is no key %.64q, and keys have no wildcards or folders; to delete all keys with a prefix: %s\n",
		keys[i], typed(cmd, append(words, prefix)...)), nil
}
