package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/cmd/anode/internal/config"
	"github.com/anodekv/anode/cmd/anode/internal/statement"
	"github.com/anodekv/anode/internal/parse"
)

func shellCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "shell",
		Short: "Enter commands one after the other",
		Long: `Read commands from the terminal, or from standard input, and run them.

All commands for keys work as on the command line, without the word "anode".
Further commands are

  begin       begin a transaction
  commit      commit it: all of its changes take effect at once, or none
  rollback    drop it
  status      show the state of the cluster
  exit        leave the shell

Between begin and commit, use the statements of 'anode txn': get, put, delete,
add, append, check and scan. 'help' lists them there. They print the same as the
commands outside. A command that fails there rolls the transaction back. On a
terminal, all further commands are then ignored until commit or rollback, so
that no part of a pasted transaction takes effect. If another transaction
changes what this one has read, commit fails, and nothing has changed.

Words with spaces are in single or double quotes, and double quotes have the
escapes of Go. A word in quotes is never a flag, so keys and values can be
pasted as scan prints them. A semicolon ends a command. A # at the start of a
word begins a comment. On a terminal, Tab completes commands and keys, and Up
shows earlier lines.

If the commands come from a file or a pipe, the first one that fails ends the
shell. With -o json, all commands print JSON.

Exit codes:
  0  success; on a terminal, also if a command has failed
  N  the exit code of the command that has failed`,
		Example: `  anode shell
  echo 'begin; add alice -5; add bob 5; commit' | anode shell`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := loadClient(cmd)
			if err != nil {
				return err
			}
			db, err := openClient(cmd.Context(), &c)
			if err != nil {
				return err
			}
			defer db.Close()
			s := &shell{client: c, db: db, output: outputOf(cmd), keyCommands: keyCommandsByName()}
			if isTerminal(os.Stdin) && isTerminal(os.Stdout) {
				return s.interact()
			}
			return s.runAll(os.Stdin)
		},
	}
	clientFlags(cmd, "time limit of each command")
	return cmd
}

// shell is a session of `anode shell`.
type shell struct {
	// words are those of the command that runs.
	words []string

	client config.Client
	db     *client.Client
	output string
	// keyCommands has the function that makes each command for keys.
	keyCommands map[string]func() *cobra.Command

	tx     *client.Txn // nil outside of transactions
	failed bool        // tx is rolled back, and waits for commit or rollback
}

type shellKey struct{}

// shellOf returns the shell that runs a command, or nil.
func shellOf(cmd *cobra.Command) *shell {
	s, _ := cmd.Context().Value(shellKey{}).(*shell)
	return s
}

// errExit ends the shell.
var errExit = errors.New("exit")

// errPrinted wraps an error that the user has seen.
type errPrinted struct{ seen error }

func (errPrinted) Error() string   { return "the command has failed" }
func (e errPrinted) Unwrap() error { return e.seen }

// refuse returns an error if a command in the shell has a flag for its connection to the cluster.
func (s *shell) refuse(cmd *cobra.Command) error {
	for name := range changed(cmd, "servers", "key-file", "timeout", "transport", "config") {
		return fmt.Errorf("--%s applies to the whole shell: leave it, and set it for 'anode shell'", name)
	}
	return nil
}

// limited returns a context for one step. It ends after the time limit, or when the user presses
// Ctrl-C.
func (s *shell) limited() (context.Context, context.CancelFunc) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	ctx, cancel := context.WithTimeout(ctx, s.client.Timeout)
	return ctx, func() { cancel(); stop() }
}

// runAll runs the commands of a file or pipe until one fails.
func (s *shell) runAll(in io.Reader) error {
	defer collectEarly()()
	lines := bufio.NewReader(parse.NewTextReader(in))
	for number := 1; ; number++ {
		line, err := nextLine(lines)
		if errors.Is(err, io.EOF) {
			return s.unfinished()
		}
		if err != nil {
			return errors.Join(fmt.Errorf("line %d: %w", number, err), s.unfinished())
		}
		switch err := s.run(line); {
		case errors.Is(err, errExit):
			return s.unfinished()
		case err != nil:
			return fmt.Errorf("line %d: %w; the rest is not run", number, err)
		}
	}
}

// nextLine returns a line without its end, or [io.EOF] if none is left. It never returns the part
// of a line that was read before an error.
func nextLine(in *bufio.Reader) (string, error) {
	var line strings.Builder
	for {
		part, err := in.ReadSlice('\n')
		if line.Len()+len(part) > maxScript {
			return "", fmt.Errorf("the line is too long: the limit is %d bytes", maxScript)
		}
		if line.Len() > maxScript/64 {
			line.Grow(maxScript - line.Len()) // so that a long line is not copied again
		}
		line.Write(part)
		switch {
		case err == nil, errors.Is(err, io.EOF) && line.Len() > 0:
			return strings.TrimSuffix(strings.TrimSuffix(line.String(), "\n"), "\r"), nil
		case !errors.Is(err, bufio.ErrBufferFull):
			return "", err
		}
	}
}

// unfinished returns an error if a transaction is open.
func (s *shell) unfinished() error {
	if s.tx == nil {
		return nil
	}
	return errors.New("the input ends inside a transaction: nothing of it was changed; end it with commit")
}

// run runs the commands of a line until one fails.
func (s *shell) run(line string) error {
	commands, err := statement.Split(line)
	if err != nil {
		return s.fail(plainMistake(err))
	}
	for _, command := range commands {
		if len(command) > 1 && command.Words()[0] == "anode" { // it was copied from a shell
			command = command[1:]
		}
		if err := s.runOne(command); err != nil {
			last := strings.ToLower(commands[len(commands)-1].Words()[0])
			// The rest of the line is dropped.
			if s.failed && (last == "commit" || last == "rollback") {
				_ = s.rollback() // there is a transaction
			}
			return err
		}
	}
	return nil
}

func (s *shell) runOne(command statement.Command) error {
	words := command.Words()
	words[0] = strings.ToLower(words[0])
	own := map[string]func() error{
		"begin": s.begin, "commit": s.commit, "rollback": s.rollback,
		"exit": func() error { return errExit }, "quit": func() error { return errExit },
	}[words[0]]
	switch {
	case own != nil && len(words) > 1:
		return fmt.Errorf("%s takes no arguments", words[0])
	case own != nil:
		return own()
	case words[0] == "help" && (s.tx != nil || len(words) == 2 && !s.worksOutside(words[1]) &&
		slices.Contains(append([]string{"begin", "commit", "rollback", "exit"}, statement.Verbs...), words[1])):
		_, err := fmt.Print(txnHelp)
		return err
	case s.failed && words[0] != "status":
		return errFailed
	case !slices.Contains(s.commands(""), words[0]):
		return s.fail(s.unknown(words[0]))
	case s.tx != nil && words[0] != "status":
		return s.fail(s.runInTxn(command))
	}
	root := s.rootFor(words[0])
	if cmd, _, err := root.Find(words[:1]); err == nil {
		words = append(words[:1], shellArgs(cmd.Flags(), command)...)
	}
	if s.output != "text" && words[0] != "help" {
		words = append([]string{words[0], "-o", s.output}, words[1:]...)
	}
	s.words = words
	root.SetArgs(words)
	root.SetIn(noInput{})
	root.SetContext(context.WithValue(context.Background(), shellKey{}, s))
	if err := execute(root, func(c *cobra.Command) string { return "help " + c.Name() }); err != nil {
		return errPrinted{err}
	}
	return nil
}

// unknown returns the error for a command that does not exist, or not here.
func (s *shell) unknown(name string) error {
	meant := map[string]string{`\q`: "exit", "?": "help", "-h": "help", "--help": "help"}[name]
	switch meant = cmp.Or(meant, statement.Nearest(name, s.commands(""))); {
	case s.worksOutside(name):
		return fmt.Errorf("%s does not work inside a transaction: enter 'help' to see what does", name)
	case slices.Contains(statement.Verbs, name):
		return fmt.Errorf("%s works only inside a transaction: enter 'begin' first", name)
	case meant != "":
		return fmt.Errorf("unknown command %.64q: do you mean '%s'?", name, meant)
	}
	return fmt.Errorf("unknown command %.64q: enter 'help' to see the commands", name)
}

// worksOutside reports whether a command works outside of transactions, besides those of the shell.
func (s *shell) worksOutside(name string) bool { return name == "status" || s.keyCommands[name] != nil }

func keyCommandsByName() map[string]func() *cobra.Command {
	byName := map[string]func() *cobra.Command{}
	for _, newCommand := range keyCommands() {
		byName[newCommand().Name()] = newCommand
	}
	return byName
}

// rootFor returns new commands for one line, because flags keep their values. To make all commands
// takes much longer than a request, so a command for keys comes alone.
func (s *shell) rootFor(name string) *cobra.Command {
	root := shellRoot()
	if newCommand := s.keyCommands[name]; newCommand != nil {
		addKeyCommands(root, newCommand)
	} else {
		addKeyCommands(root, keyCommands()...)
		root.AddCommand(statusCommand())
	}
	return finishRoot(root)
}

// txnHelp is what help prints inside a transaction, and for the commands that are only here.
const txnHelp = `After 'begin', enter one of these statements:

` + statementHelp + `
get and delete take several keys. Further commands are

  commit                  commit the transaction
  rollback                drop it
  status                  show the state of the cluster
  exit                    drop the transaction, and leave the shell
`

// shellRoot returns the parent of the commands that a shell takes outside of transactions.
func shellRoot() *cobra.Command {
	root := &cobra.Command{
		Use:   "anode",
		Short: "Commands of the shell",
		Long: `Enter one of these commands, or begin, commit, rollback or exit.
'help COMMAND' shows more about a command.`,
	}
	root.CompletionOptions.DisableDefaultCmd = true
	return root
}

// noInput is the standard input of commands in a shell.
type noInput struct{}

func (noInput) Read([]byte) (int, error) {
	return 0, errors.New("in the shell, write it on the line of the command")
}

func (s *shell) begin() error {
	if s.failed {
		return errFailed
	}
	if s.tx != nil {
		return errors.New("a transaction is open: end it with commit or rollback")
	}
	s.tx = s.db.Begin()
	return nil
}

var (
	errNoTxn  = errors.New("there is no transaction: start one with begin")
	errFailed = errors.New("the transaction has failed: commands are ignored until commit or rollback")
)

// fail rolls the transaction back, if there is one, because of an error. The shell stays inside of
// it: the next lines may have been pasted with the one that failed, and must not run on their own.
func (s *shell) fail(err error) error {
	if err == nil || s.tx == nil {
		return err
	}
	s.tx.Rollback()
	s.failed = true
	return fmt.Errorf("%w; the transaction is rolled back", err)
}

func (s *shell) rollback() error {
	if s.tx == nil {
		return errNoTxn
	}
	s.tx.Rollback()
	s.tx, s.failed = nil, false
	return nil
}

func (s *shell) commit() error {
	if s.tx == nil {
		return errNoTxn
	}
	if s.failed {
		_ = s.rollback() // there is a transaction
		return errors.New("the transaction has failed and is rolled back: nothing was changed")
	}
	ctx, cancel := s.limited()
	defer cancel()
	err := s.tx.Commit(ctx)
	s.tx = nil
	if e, ok := errors.AsType[*client.Error](err); ok && errors.Is(err, client.ErrConflict) {
		what := "what this transaction has read"
		if e.Key != "" {
			what = statement.Quote(e.Key) + " since this transaction read it"
		}
		return fmt.Errorf("another transaction has changed %s, and nothing was committed: begin again, and repeat the statements", what)
	}
	return explain(unchanged(err), s.client.Timeout)
}

// runInTxn runs a statement in the open transaction.
func (s *shell) runInTxn(command statement.Command) error {
	statements, err := command.Statements()
	if err != nil {
		return plainMistake(err)
	}
	ctx, cancel := s.limited()
	defer cancel()
	results, err := statement.List(statements).Run(ctx, s.tx)
	if err != nil {
		return cmp.Or(errors.Unwrap(err), err) // without the position, which one line does not need
	}
	if statements[0].Verb != statement.Get {
		return printResults(results, s.output)
	}
	var keys []string
	var values [][]byte
	for _, r := range results {
		keys, values = append(keys, r.Key), append(values, r.Value)
	}
	err = printGet(keys, values, s.output, false)
	if errors.As(err, new(errNo)) { // the transaction goes on
		fmt.Fprintln(os.Stderr, message(err))
		return nil
	}
	return err
}

// plainMistake returns a syntax error without its position, which one line does not need.
func plainMistake(err error) error {
	if e, ok := errors.AsType[*statement.Error](err); ok {
		return errors.New(e.Why)
	}
	return err
}
