package command

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"
	"time"

	"github.com/anodekv/anode/redis/internal/encoding"
)

// key returns an argument as a stored key.
func (c *call) key(i int) string { return c.storedKey(c.args[i]) }

// storedKey returns the stored key of a name in the command's database.
func (c *call) storedKey(name []byte) string { return keyIn(c.db, name) }

func keyIn(db encoding.DB, name []byte) string {
	key := encoding.Key(db, name)
	if len(key) > encoding.MaxKeyBytes {
		exceed("key is too long: %d bytes, the limit is %d", len(key), encoding.MaxKeyBytes)
	}
	return key
}

func nameOf(key string) string {
	name, _ := encoding.Name(key)
	return name
}

// keys returns the arguments from first up to end as stored keys.
func (c *call) keys(first, end int) []string {
	keys := make([]string, end-first)
	for i := range keys {
		keys[i] = c.key(first + i)
	}
	return keys
}

// every returns the arguments first, first+step, and so on.
func (c *call) every(first, step int) (list []string) {
	for i := first; i < len(c.args); i += step {
		list = append(list, string(c.args[i]))
	}
	return list
}

// arg returns an argument that the syntax requires.
func (c *call) arg(i int) []byte {
	if i >= len(c.args) {
		fail(errSyntax)
	}
	return c.args[i]
}

// word returns an argument in lower case.
func (c *call) word(i int) string { return strings.ToLower(string(c.arg(i))) }

// either requires that an argument is one of two words, and reports whether it is the first.
func (c *call) either(i int, first, second string) bool {
	word := c.word(i)
	if word != first && word != second {
		fail(errSyntax)
	}
	return word == first
}

// option reports whether there is an argument i, which must then be a certain word.
func (c *call) option(i int, word string) bool { return i < len(c.args) && c.either(i, word, word) }

// flags sets the flags that the arguments from i on name. It returns the index of the first other
// argument.
func (c *call) flags(i int, flags map[string]*bool) int {
	for ; i < len(c.args) && flags[c.word(i)] != nil; i++ {
		*flags[c.word(i)] = true
	}
	return i
}

// atMost requires that there are at most n arguments.
func (c *call) atMost(n int) {
	if len(c.args) > n {
		fail(errSyntax)
	}
}

func (c *call) int(i int) int64 { return c.atLeast(i, math.MinInt64, errNotInteger) }

// atLeast returns an argument that is an integer and not below least, or fails with reply.
func (c *call) atLeast(i int, least int64, reply string) int64 {
	n, ok := ParseInt(c.arg(i))
	if !ok || n < least {
		fail(reply)
	}
	return n
}

// negatable returns an integer argument whose sign can be changed.
func (c *call) negatable(i int) int64 {
	n := c.int(i)
	if n == math.MinInt64 {
		failf("ERR value is out of range, value must between %d and %d", n+1, int64(math.MaxInt64))
	}
	return n
}

// ParseInt parses an integer as Redis does: without spaces, a plus sign or leading zeros.
func ParseInt(b []byte) (n int64, ok bool) {
	var canonical [20]byte
	if len(b) > len(canonical) {
		return 0, false
	}
	n, err := strconv.ParseInt(string(b), 10, 64)
	return n, err == nil && string(strconv.AppendInt(canonical[:0], n, 10)) == string(b)
}

// parseFloat parses a number, which may be infinite, or fails with reply.
func parseFloat(b []byte, reply string) float64 {
	s := string(b)
	f, err := strconv.ParseFloat(s, 64)
	if errors.Is(err, strconv.ErrSyntax) {
		f, err = strconv.ParseFloat(s+"p0", 64) // C accepts hexadecimal numbers without an exponent
	}
	if err != nil || math.IsNaN(f) || strings.Contains(s, "_") {
		fail(reply)
	}
	return f
}

// timeout returns the timeout of a blocking command, which is given in seconds.
func (c *call) timeout(i int) time.Duration {
	ms := math.Ceil(1000 * parseFloat(c.args[i], "ERR timeout is not a float or out of range"))
	switch {
	case ms < 0:
		fail("ERR timeout is negative")
	case ms >= math.MaxInt64:
		fail("ERR timeout is out of range")
	}
	return milliseconds(int64(ms))
}

// milliseconds returns a duration, or the longest one.
func milliseconds(ms int64) time.Duration {
	return time.Duration(min(ms, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond
}

// addInt adds to a stored integer, where nil counts as 0. If it is no integer, it fails with reply.
func addInt(value []byte, delta int64, reply string) int64 {
	if value == nil {
		return delta
	}
	n, ok := ParseInt(value)
	if !ok {
		fail(reply)
	}
	if (n+delta > n) != (delta > 0) {
		fail("ERR increment or decrement would overflow")
	}
	return n + delta
}

// Redis increments with the long double of x86, and so 0.1 + 0.2 is 0.3.
const (
	longPrecision = 64
	longExponent  = 16384
	longTextBytes = 5 << 10
)

// parseLong parses a long double, where nil counts as 0, or fails with reply.
func parseLong(b []byte, reply string) *big.Float {
	f := new(big.Float).SetPrec(longPrecision)
	if b == nil {
		return f
	}
	if len(b) >= longTextBytes {
		fail(reply)
	}
	if _, _, err := f.Parse(string(b), 10); err != nil {
		f.SetFloat64(parseFloat(b, reply))
	}
	if exp := f.MantExp(nil); max(exp, -exp) > longExponent {
		fail(reply)
	}
	return f
}

// addLong returns the sum of two long doubles as text.
func addLong(a, b *big.Float) []byte {
	if a.IsInf() || b.IsInf() || a.Add(a, b).MantExp(nil) > longExponent {
		fail("ERR increment would produce NaN or Infinity")
	}
	text := strings.TrimSuffix(strings.TrimRight(a.Text('f', 17), "0"), ".")
	if text == "-0" {
		text = "0"
	}
	return []byte(text)
}

// span converts two inclusive indexes into n elements to the first index and a count. Negative
// indexes count from the end.
func span(start, stop, n int64) (first, count int64) {
	if start < 0 {
		start = max(start+n, 0)
	}
	if stop < 0 {
		stop += n
	}
	if stop = min(stop, n-1); start > stop {
		return 0, 0
	}
	return start, stop - start + 1
}

// stringSpan is span for strings, where a stop before the beginning means the first byte.
func stringSpan(start, stop, n int64) (first, count int64) {
	if start < 0 && stop < start {
		return 0, 0
	}
	return span(start, max(stop, -n), n)
}

// Subcommand returns the subcommand in lower case, or the error for the client. arities has all
// subcommands but HELP.
func Subcommand(args [][]byte, arities map[string]int) (sub, refusal string) {
	sub = strings.ToLower(string(args[1]))
	arity := arities[sub]
	switch {
	case sub == "help":
		arity = 2
	case arity == 0:
		return "", fmt.Sprintf("ERR unknown subcommand '%.128s'. Try %s HELP.", args[1], bytes.ToUpper(args[0]))
	}
	if !(&Command{Arity: arity}).Accepts(len(args)) {
		return "", ArityError(strings.ToLower(string(args[0])) + "|" + sub)
	}
	return sub, ""
}

func (c *call) subcommandOf(arities map[string]int) string {
	sub, refusal := Subcommand(c.args, arities)
	if refusal != "" {
		fail(refusal)
	}
	return sub
}
