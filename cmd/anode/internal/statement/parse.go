package statement

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode"

	"github.com/anodekv/anode/cmd/anode/internal/words"
	"github.com/anodekv/anode/internal/parse"
)

// usage is the syntax of each verb.
var usage = map[Verb]string{
	Get: "get KEY", Put: "put KEY VALUE", Delete: "delete KEY", Add: "add KEY NUMBER", Append: "append KEY VALUE",
	Check: "check KEY = VALUE, check KEY != VALUE, check KEY exists, or check KEY absent",
	Scan:  "scan PREFIX, or scan PREFIX limit NUMBER",
}

// Verbs are the first words of all statements.
var Verbs = []string{string(Get), string(Put), string(Delete), string(Add), string(Append), string(Check), string(Scan)}

// synonyms are words of other databases and shells for commands of this one.
var synonyms = map[string]Verb{"set": Put, "del": Delete, "rm": Delete, "keys": Scan, "ls": Scan,
	"list": Scan}

// Nearest returns the known command that a user can have meant, or "".
func Nearest(word string, known []string) string {
	if meant := string(synonyms[word]); slices.Contains(known, meant) {
		return meant
	}
	return words.Nearest(word, known)
}

// Parse parses statements. It returns an [*Error] for the first mistake, or if they exceed the
// limits of a transaction.
func Parse(text string) ([]Statement, error) {
	total := size{values: map[string]int{}}
	if err := parseEach(text, total.add); err != nil || total.statements == 0 {
		return nil, err
	}
	out := make([]Statement, 0, total.statements)
	err := parseEach(text, func(s *Statement) error {
		out = append(out, *s)
		return nil
	})
	return out, err
}

func parseEach(text string, use func(*Statement) error) error {
	s := scanner{rest: text, at: Position{1, 1}}
	for ; ; s.words = 0 {
		line, err := s.next()
		if err != nil || len(line) == 0 {
			return err
		}
		if line, err = withoutFlags(line); err != nil {
			return err
		}
		one, err := parseStatement(line)
		if e := new(Error); errors.As(err, &e) && s.tag != "" {
			e.Why += fmt.Sprintf("; %.64s begins a comment, unless it is in quotes", s.tag)
		}
		if err == nil {
			err = use(&one)
		}
		if err != nil {
			return err
		}
	}
}

// withoutFlags refuses flags, which would otherwise be taken for keys. It removes the first "--",
// and accepts all words after it.
func withoutFlags(line []word) ([]word, error) {
	for i, w := range line[1:] {
		switch {
		case w.quoted:
		case w.text == "--":
			line = slices.Concat(line[:i+1], line[i+2:])
			for j := i + 1; j < len(line); j++ {
				line[j].quoted = true
			}
			return line, nil
		case isLimit(w) && strings.EqualFold(line[0].text, string(Scan)):
		case w.text == "--ttl" && i == 2 && strings.EqualFold(line[0].text, string(Put)):
		case isFlag(w.text):
			return nil, mistake(w.at,
				"unknown flag %.64s: if it is a key or a value, write it in quotes or after --", w.text)
		}
	}
	return line, nil
}

// isFlag reports whether a word looks like a flag. Negative numbers do not.
func isFlag(word string) bool {
	return len(word) > 1 && word[0] == '-' && (word[1] == '-' || unicode.IsLetter(rune(word[1])))
}

// parseStatement parses the words of one statement.
func parseStatement(line []word) (Statement, error) {
	s := Statement{Verb: Verb(strings.ToLower(line[0].text)), At: line[0].at}
	how, known := usage[s.Verb]
	if !known {
		if meant := Nearest(string(s.Verb), Verbs); meant != "" {
			return s, mistake(s.At, "unknown statement %s: do you mean %q?", shown(line[0].text), meant)
		}
		return s, mistake(s.At, "unknown statement %s: must be one of %s",
			shown(line[0].text), strings.Join(Verbs, ", "))
	}
	if s.Verb == Scan && (len(line) == 1 || isLimit(line[1])) { // of all keys, as in `anode scan`
		line = slices.Insert(slices.Clone(line), 1, word{quoted: true, at: s.At})
	}
	if len(line) < 2 {
		return s, mistake(s.At, "%s has no key: write %s", s.Verb, how)
	}
	s.Key = line[1].text
	if s.Key == "" && s.Verb != Scan {
		return s, mistake(line[1].at, "the key is empty")
	}
	read := map[Verb]func(*Statement, []word) (rest []word, err error){
		Get: nothing, Delete: nothing, Put: putTTL, Append: putValue, Add: addNumber, Check: checkTest, Scan: scanLimit,
	}[s.Verb]
	rest, err := read(&s, line[2:])
	switch {
	case err != nil:
		return s, err
	case len(rest) > 0:
		return s, mistake(rest[0].at, "unexpected word %s: write %s; words with spaces need double quotes", shown(rest[0].text), how)
	}
	return s, nil
}

func nothing(_ *Statement, line []word) ([]word, error) { return line, nil }

func putValue(s *Statement, line []word) ([]word, error) {
	if len(line) == 0 {
		return nil, mistake(s.At, `%s has no value: write %s, with "" for an empty one`, s.Verb, usage[s.Verb])
	}
	s.Value = line[0].text
	return line[1:], nil
}

// putTTL reads a value and its time to live, if it has one. It accepts the flag of `anode put`.
func putTTL(s *Statement, line []word) ([]word, error) {
	line, err := putValue(s, line)
	if err != nil || len(line) == 0 || line[0].quoted || !strings.EqualFold(strings.TrimPrefix(line[0].text, "--"), "ttl") {
		return line, err
	}
	if len(line) == 1 {
		return nil, mistake(line[0].at, "ttl has no time: write one such as 30s or 12h")
	}
	if s.TTL, err = parse.Duration(line[1].text); err != nil {
		return nil, mistake(line[1].at, "the ttl is %s: must be a positive time; %v", shown(line[1].text), err)
	} else if s.TTL <= 0 {
		return nil, mistake(line[1].at, "the ttl is %s: must be a positive time such as 30s or 12h", shown(line[1].text))
	}
	return line[2:], nil
}

func addNumber(s *Statement, line []word) (_ []word, err error) {
	if len(line) == 0 {
		return nil, mistake(s.At, "add has no number: write %s", usage[Add])
	}
	if s.Number, err = parse.Int(line[0].text); err != nil {
		return nil, mistake(line[0].at, "%s is not an integer of 64 bits: %v", shown(line[0].text), err)
	}
	return line[1:], nil
}

func checkTest(s *Statement, line []word) ([]word, error) {
	if len(line) == 0 {
		return nil, mistake(s.At, "check has no condition: write %s", usage[Check])
	}
	s.Test = Test(strings.ToLower(line[0].text))
	switch s.Test {
	case Exists, Absent:
		return line[1:], nil
	case "==":
		s.Test = Equal
	case Equal, Differs:
	default:
		return nil, mistake(line[0].at, "unknown condition %s: write %s", shown(line[0].text), usage[Check])
	}
	if len(line) == 1 {
		return nil, mistake(line[0].at, `%s has no value: write it after the operator, "" for an empty one`, s.Test)
	}
	s.Value = line[1].text
	return line[2:], nil
}

// isLimit reports whether a word is the flag of `anode scan`, which a statement accepts for limit.
func isLimit(w word) bool { return !w.quoted && w.text == "--limit" }

func scanLimit(s *Statement, line []word) (_ []word, err error) {
	if len(line) == 0 {
		return nil, nil
	}
	if !isLimit(line[0]) && (line[0].quoted || !strings.EqualFold(line[0].text, "limit")) {
		return line, nil // one word too many
	}
	if len(line) == 1 {
		return nil, mistake(line[0].at, "limit has no number: write %s", usage[Scan])
	}
	if s.Number, err = parse.Int(line[1].text); err != nil || s.Number < 1 || s.Number > math.MaxInt32 {
		return nil, mistake(line[1].at, "the limit is %s: must be an integer above 0", shown(line[1].text))
	}
	return line[2:], nil
}
