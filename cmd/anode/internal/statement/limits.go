package statement

import (
	"fmt"
	"unicode/utf8"

	"github.com/anodekv/anode/txn"
)

const (
	// maxStatements bounds the statements of a transaction, and maxWords the words of a statement
	// or of a line in the shell.
	maxStatements = txn.MaxEntries
	maxWords      = txn.MaxEntries
	// shownBytes is how much of a word a message shows.
	shownBytes = 64
)

// size adds up statements, so that a text that no transaction can hold is refused before its
// statements are kept.
type size struct {
	statements, keyBytes, valueBytes int
	// values has the size of the last value that each key gets.
	values map[string]int
}

func (z *size) add(s *Statement) error {
	old, known := z.values[s.Key]
	z.statements++
	if !known {
		z.keyBytes += len(s.Key)
	}
	value := old
	switch s.Verb {
	case Put, Delete:
		value = len(s.Value)
	case Append:
		value += len(s.Value)
	}
	z.values[s.Key], z.valueBytes = value, z.valueBytes+value-old
	switch {
	case z.statements > maxStatements:
		return mistake(s.At, "too many statements for one transaction: the limit is %d", maxStatements)
	case z.keyBytes > txn.MaxTransactionKeyBytes:
		return mistake(s.At, "the keys are too large for one transaction: the limit is %d bytes", txn.MaxTransactionKeyBytes)
	case z.valueBytes > txn.MaxTransactionBytes:
		return mistake(s.At, "the values are too large for one transaction: the limit is %d bytes", txn.MaxTransactionBytes)
	}
	return nil
}

func tooManyWords(at Position) error { return mistake(at, "too many words: the limit is %d", maxWords) }

func wordTooLarge(at Position) error {
	return mistake(at, "the word is too large: the limit is %d bytes for a key, and %d for a value", txn.MaxKeyBytes, txn.MaxValueBytes)
}

// shown is [Quote] for a message, which needs only the beginning of a long word.
func shown(word string) string {
	if utf8.RuneCountInString(word) > shownBytes {
		return fmt.Sprintf("%.*q...", shownBytes, word)
	}
	return Quote(word)
}
