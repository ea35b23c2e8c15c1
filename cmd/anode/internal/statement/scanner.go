package statement

import (
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/anodekv/anode/internal/parse"
	"github.com/anodekv/anode/txn"
)

// word is one word of a text.
type word struct {
	text   string
	quoted bool
	at     Position
}

// scanner splits a text into statements and words.
type scanner struct {
	rest string
	at   Position
	// tag is the comment of the last statement if it looks like a word, as #fff does.
	tag string
	// words counts those that the caller keeps: of the statement, or of a line in the shell.
	words int
}

// Command is the words of a command of `anode shell`.
type Command []word

// Words returns the words without their quotes.
func (c Command) Words() (all []string) {
	for _, w := range c {
		all = append(all, w.text)
	}
	return all
}

// IsText reports whether a word is a key or a value in any place: it is in quotes, or does not look
// like a flag.
func (c Command) IsText(i int) bool { return c[i].quoted || !isSyntax(c[i].text) }

// Statements parses the command as statements of a transaction: one for each key of get and delete,
// and one for all other commands.
func (c Command) Statements() ([]Statement, error) {
	line, err := withoutFlags(c)
	if err != nil {
		return nil, err
	}
	lines := [][]word{line}
	if verb := Verb(strings.ToLower(line[0].text)); (verb == Get || verb == Delete) && len(line) > 2 {
		lines = nil
		for _, key := range line[1:] {
			lines = append(lines, []word{line[0], key})
		}
	}
	var out []Statement
	for _, line := range lines {
		one, err := parseStatement(line)
		if err != nil {
			return nil, err
		}
		out = append(out, one)
	}
	return out, nil
}

// Split splits the text of `anode shell` into commands. Their words are those of statements.
func Split(text string) (commands []Command, err error) {
	s := scanner{rest: text, at: Position{1, 1}}
	for {
		line, err := s.next()
		if err != nil || len(line) == 0 {
			return commands, err
		}
		commands = append(commands, line)
	}
}

// next returns the words of the next statement, or none at the end of the text. It skips empty
// statements.
func (s *scanner) next() ([]word, error) {
	var words []word
	s.tag = ""
	for s.rest != "" {
		r, size := utf8.DecodeRuneInString(s.rest)
		switch {
		case r == ';' || r == '\n' || r == '\r':
			s.advance(size)
			if len(words) > 0 {
				return words, nil
			}
		case r == '#':
			if text := s.comment(); len(words) > 0 {
				if end := strings.IndexFunc(text, unicode.IsSpace); end >= 0 {
					text = text[:end]
				}
				s.tag = strings.TrimSuffix(text, "#")
			}
		case unicode.IsSpace(r), len(words) == 0 && strings.HasPrefix(s.rest, parse.ByteOrderMark):
			s.advance(size)
		default:
			w, err := s.word()
			if err != nil {
				return nil, err
			}
			if len(w.text) > txn.MaxValueBytes {
				return nil, wordTooLarge(w.at)
			}
			if s.words++; s.words > maxWords {
				return nil, tooManyWords(w.at)
			}
			if last := len(words) - 1; last > 0 && !words[last].quoted && strings.HasSuffix(words[last].text, `\`) &&
				strings.EqualFold(words[0].text, string(Delete)) { // it would delete two other keys
				return nil, mistake(w.at, "a backslash does not escape a space: put the key in quotes")
			}
			words = append(words, w)
		}
	}
	return words, nil
}

// comment skips a comment, and returns it.
func (s *scanner) comment() string {
	text := s.rest
	if end := strings.IndexAny(text, "\r\n"); end >= 0 {
		text = text[:end]
	}
	s.advance(len(text))
	return text
}

// typographic are the quotes that word processors put in place of " and '.
const typographic = "“”„‘’"

func (s *scanner) word() (w word, err error) {
	w.at = s.at
	var size int
	switch first, _ := utf8.DecodeRuneInString(s.rest); {
	case first == '"':
		w.text, size, err = s.doubleQuoted()
	case first == '\'':
		w.text, size, err = s.singleQuoted()
	case strings.ContainsRune(typographic, first):
		err = mistake(s.at, `the word begins with the typographic quote %c: write " in its place, or around the word`, first)
	default:
		return s.bare()
	}
	if err != nil {
		return w, err
	}
	w.quoted = true
	s.advance(size)
	if r, _ := utf8.DecodeRuneInString(s.rest); s.rest != "" && !endsWord(r) {
		return w, mistake(s.at, "a space is missing after the quote")
	}
	return w, nil
}

func endsWord(r rune) bool { return unicode.IsSpace(r) || r == ';' }

// bare reads a word without quotes.
func (s *scanner) bare() (word, error) {
	end := strings.IndexFunc(s.rest, func(r rune) bool { return endsWord(r) || r == '"' })
	if end < 0 {
		end = len(s.rest)
	}
	w := word{text: s.rest[:end], at: s.at}
	s.advance(end)
	r, size := utf8.DecodeRuneInString(s.rest)
	next, _ := utf8.DecodeRuneInString(s.rest[size:])
	switch {
	case r == '"':
		return w, mistake(s.at, "a quote in the middle of a word: put the whole word in quotes")
	case size > 1 && len(s.rest) > size && !endsWord(next):
		return w, mistake(s.at, "the special space %U can be a part of the word or end it: write a plain space, or put the word in quotes", r)
	}
	return w, nil
}

// singleQuoted returns the word in the single quotes at the position, and its size with them.
func (s *scanner) singleQuoted() (text string, size int, err error) {
	text, _, closed := strings.Cut(s.rest[1:], "'")
	if !closed || strings.Contains(text, "\n") {
		return "", 0, mistake(s.at, "the quote is not closed")
	}
	return text, len(text) + 2, nil
}

// doubleQuoted is singleQuoted for double quotes. The word must end on its line, so that the error
// for a missing quote has the right position. Bytes that are not UTF-8 stay as they are.
func (s *scanner) doubleQuoted() (text string, size int, err error) {
	var b []byte
	for rest := s.rest[1:]; rest != "" && rest[0] != '\n'; {
		if len(b) > txn.MaxValueBytes {
			return "", 0, wordTooLarge(s.at)
		}
		switch rest[0] {
		case '"':
			return string(b), len(s.rest) - len(rest) + 1, nil
		case '\\':
			r, multibyte, tail, err := strconv.UnquoteChar(rest, '"')
			if err != nil {
				return "", 0, mistake(s.at, `unknown escape in quotes: use \n, \t, \", \\, \xNN, \uNNNN, or single quotes, which have no escapes`)
			}
			if rest = tail; multibyte {
				b = utf8.AppendRune(b, r)
			} else {
				b = append(b, byte(r))
			}
		default:
			b, rest = append(b, rest[0]), rest[1:]
		}
	}
	return "", 0, mistake(s.at, "the quote is not closed on this line")
}

// advance skips n bytes.
func (s *scanner) advance(n int) {
	for _, r := range s.rest[:n] {
		s.at.Column++
		if r == '\n' {
			s.at = Position{s.at.Line + 1, 1}
		}
	}
	s.rest = s.rest[n:]
}
