package tuple

import (
	"encoding/hex"
	"math"
	"sort"
	"strconv"
	"strings"
	"time"
)

// This file has the texts of strings, integers and times. Its parsers are the inverse of the
// functions that append. For other texts they return any value.

const (
	// plain has the characters that stand for themselves in a string, in ascending order.
	plain = "-./0123456789:@ABCDEFGHIJKLMNOPQRSTUVWXYZ_abcdefghijklmnopqrstuvwxyz"
	// below follows the plain character above an escaped byte. It sorts before the end of a part,
	// so the byte sorts before all strings that have this character in its place.
	below = '%'
	// above begins a byte that is higher than all plain characters.
	above = '~'
)

func appendString(key []byte, s string) []byte {
	for _, c := range []byte(s) {
		switch next := sort.Search(len(plain), func(i int) bool { return plain[i] >= c }); {
		case next == len(plain):
			key = hex.AppendEncode(append(key, above), []byte{c})
		case plain[next] == c:
			key = append(key, c)
		default:
			key = hex.AppendEncode(append(key, plain[next], below), []byte{c})
		}
	}
	return key
}

func parseString(text string) string {
	var s []byte
	for text != "" {
		switch {
		case len(text) >= 3 && text[0] == above:
			s, _ = hex.AppendDecode(s, []byte(text[1:3]))
			text = text[3:]
		case len(text) >= 4 && text[1] == below:
			s, _ = hex.AppendDecode(s, []byte(text[2:4]))
			text = text[4:]
		default:
			s, text = append(s, text[0]), text[1:]
		}
	}
	return string(s)
}

func appendInt(key []byte, n int64) []byte {
	if n < 0 {
		return appendDigits(key, -uint64(n), true)
	}
	return appendDigits(key, uint64(n), false)
}

// appendDigits appends an integer by its magnitude and sign.
func appendDigits(key []byte, magnitude uint64, negative bool) []byte {
	digits := strconv.FormatUint(magnitude, 10)
	more := byte(len(digits) - 1)
	if negative {
		return append(append(key, 'Z'-more), complement(digits)...)
	}
	return append(append(key, 'a'+more), digits...)
}

// complement replaces each digit d by 9 - d, which reverses the order of numbers of one length.
func complement(digits string) string {
	return strings.Map(func(d rune) rune { return '0' + '9' - d }, digits)
}

// parseInteger returns an int64, or a uint64 if the number needs that.
func parseInteger(text string) any {
	if text == "" {
		return nil
	}
	if text[0] <= 'Z' {
		n, _ := strconv.ParseInt("-"+complement(text[1:]), 10, 64)
		return n
	}
	n, _ := strconv.ParseUint(text[1:], 10, 64)
	if n > math.MaxInt64 {
		return n
	}
	return int64(n)
}

// afterYear is the layout of the rest of a time. It leaves out trailing zeros of the fraction.
const afterYear = "-01-02T15:04:05.999999999"

func appendTime(key []byte, t time.Time) []byte {
	t = t.UTC()
	return t.AppendFormat(appendInt(key, int64(t.Year())), afterYear)
}

func parseTime(text string) time.Time {
	digits, rest, _ := strings.Cut(text, "-")
	year, _ := parseInteger(digits).(int64)
	t, _ := time.Parse(afterYear, "-"+rest) // in the year 0, which is a leap year
	return t.AddDate(int(year), 0, 0)
}
