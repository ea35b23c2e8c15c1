package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"golang.org/x/term"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/cmd/anode/internal/statement"
)

const (
	// completionTime is how long a search for keys may take, and maxCompletions is how many keys it
	// returns.
	completionTime = time.Second
	maxCompletions = 40
	// fullLine is the length from which on package term drops further characters.
	fullLine = 4096
)

// interact reads lines from the terminal until the user leaves.
func (s *shell) interact() error {
	fmt.Println("Enter 'help' to see the commands, and 'exit' to leave. Tab completes.")
	t := term.NewTerminal(struct {
		io.Reader
		io.Writer
	}{&lineKeys{in: os.Stdin}, os.Stdout}, "")
	t.AutoCompleteCallback = func(line string, at int, key rune) (string, int, bool) {
		if key != '\t' {
			return "", 0, false
		}
		return s.complete(t, line, at)
	}
	for {
		line, err := s.readLine(t)
		switch {
		case utf8.RuneCountInString(line) >= fullLine:
			err = s.fail(fmt.Errorf("the line is too long, and was not run: the limit on a terminal is %d characters; send longer ones through a pipe", fullLine-1))
		case err == nil, errors.Is(err, term.ErrPasteIndicator):
			err = s.run(line)
		case errors.Is(err, io.EOF):
			err = errExit
		default:
			return errors.Join(err, s.unfinished())
		}
		switch {
		case errors.Is(err, errExit):
			if s.tx != nil {
				fmt.Println("The open transaction is rolled back.")
			}
			return nil
		case err != nil && !errors.As(err, new(errPrinted)):
			fmt.Fprintln(os.Stderr, message(err))
		}
	}
}

// readLine reads a line. Only meanwhile does the terminal pass each key to this program, so that
// Ctrl-C ends a command that runs.
func (s *shell) readLine(t *term.Terminal) (string, error) {
	in := int(os.Stdin.Fd())
	before, err := term.MakeRaw(in)
	if err != nil {
		return "", fmt.Errorf("prepare the terminal: %w", err)
	}
	defer func() { _ = term.Restore(in, before) }() // best effort
	if width, height, err := term.GetSize(int(os.Stdout.Fd())); err == nil && width > 0 {
		_ = t.SetSize(width, height) // it fails only if it cannot write
	}
	switch {
	case s.failed:
		t.SetPrompt("anode (failed transaction)> ")
	case s.tx != nil:
		t.SetPrompt("anode (transaction)> ")
	default:
		t.SetPrompt("anode> ")
	}
	return t.ReadLine()
}

// lineKeys makes Ctrl-C drop the line. Package term would end the input.
type lineKeys struct {
	in   io.Reader
	rest []byte
}

// dropLine goes to the end of the line, deletes everything before the cursor, and enters the empty
// line.
const dropLine = "\x05\x15\r"

func (k *lineKeys) Read(p []byte) (int, error) {
	if len(k.rest) == 0 {
		keys := make([]byte, 256)
		n, err := k.in.Read(keys)
		if err != nil {
			return 0, err
		}
		k.rest = []byte(strings.ReplaceAll(string(keys[:n]), "\x03", dropLine))
	}
	n := copy(p, k.rest)
	k.rest = k.rest[n:]
	return n, nil
}

// complete completes the word before the cursor: the first one to a command, others to a key. If
// there are several, it shows them.
func (s *shell) complete(out io.Writer, line string, at int) (string, int, bool) {
	before := line[:at]
	begin := strings.LastIndexAny(before, " ;") + 1
	word := before[begin:]
	previous := strings.TrimSpace(before[:begin])
	var found []string
	if previous == "" || strings.HasSuffix(previous, ";") {
		found = s.commands(word)
	} else if !strings.ContainsAny(word, `"'`) {
		found = s.keys(word)
	}
	if len(found) == 0 {
		return "", 0, false
	}
	common := found[0]
	for _, f := range found {
		for !strings.HasPrefix(f, common) {
			common = common[:len(common)-1]
		}
	}
	switch {
	case len(found) == 1:
		common = statement.Quote(common) + " "
	case common == word || statement.Quote(common) != common:
		common = word
		for i := range found {
			found[i] = statement.Quote(found[i])
		}
		fmt.Fprintln(out, strings.Join(found, "  "))
	}
	return before[:begin] + common + line[at:], begin + len(common), true
}

// commands returns the commands that begin with a prefix.
func (s *shell) commands(prefix string) []string {
	all := []string{"begin", "commit", "rollback", "exit", "help", "status"}
	if s.tx == nil {
		all = slices.AppendSeq(all, maps.Keys(s.keyCommands))
	} else {
		all = append(all, statement.Verbs...)
	}
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(name string) bool { return !strings.HasPrefix(name, strings.ToLower(prefix)) })
}

// keys returns some keys that begin with a prefix. They are read outside of the transaction, so
// that the transaction does not depend on them.
func (s *shell) keys(prefix string) (found []string) {
	ctx, cancel := context.WithTimeout(context.Background(), completionTime)
	defer cancel()
	pairs, err := s.db.Scan(ctx, client.ScanOptions{Prefix: prefix, Limit: maxCompletions})
	if err != nil {
		return nil
	}
	for _, p := range pairs {
		found = append(found, p.Key)
	}
	return found
}
