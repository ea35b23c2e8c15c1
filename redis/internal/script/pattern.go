package script

import (
	"strings"

	lua "github.com/yuin/gopher-lua"
)

const (
	maxCaptures = 32
	// These are the ends of a capture that is not closed yet, and of "()".
	openCapture, positionCapture = -1, -2
)

// matcher matches a Lua pattern by backtracking. That can take exponential time, so unlike the
// matcher of gopher-lua it can be interrupted.
type matcher struct {
	vm            *vm
	l             *lua.LState
	text, pattern string
	anchored      bool

	span     // of the match
	captures []span
}

type span struct{ start, end int }

func (v *vm) newMatcher(l *lua.LState) *matcher {
	return &matcher{vm: v, l: l, text: stringArg(l, 1), pattern: stringArg(l, 2)}
}

// search finds the first match that begins at from or later.
func (m *matcher) search(from int) bool {
	m.captures = m.captures[:0]
	for m.start = from; m.start <= len(m.text); m.start++ {
		if found := m.match(m.start, m.pattern, 0); found || m.anchored {
			return found
		}
	}
	return false
}

// match reports whether p matches at index i, and sets end. Otherwise it leaves the captures as
// they were.
func (m *matcher) match(i int, p string, depth int) bool {
	if depth > maxDepth || len(m.captures) > maxCaptures {
		m.l.RaiseError("pattern too complex")
	}
	for p != "" && i >= 0 {
		m.vm.check(m.l, 0)
		switch {
		case p == "$":
			m.end = i
			return i == len(m.text)
		case p[0] == '(':
			return m.open(i, p[1:], depth+1)
		case p[0] == ')':
			return m.close(i, p[1:], depth+1)
		case len(p) > 1 && p[0] == '%' && (p[1] == 'b' || p[1] == 'f' || isDigit(p[1])):
			i, p = m.special(i, p[1], p[2:])
		default:
			class, rest := m.cutClass(p)
			if rest != "" && strings.ContainsAny(rest[:1], "*+?-") {
				return m.repeat(i, class, rest[0], rest[1:], depth+1)
			}
			if !m.has(i, class) {
				return false
			}
			i, p = i+1, rest
		}
	}
	m.end = i
	return i >= 0
}

func (m *matcher) open(i int, p string, depth int) bool {
	n, capture := len(m.captures), span{i, openCapture}
	if strings.HasPrefix(p, ")") {
		capture.end, p = positionCapture, p[1:]
	}
	if m.captures = append(m.captures, capture); m.match(i, p, depth) {
		return true
	}
	m.captures = m.captures[:n]
	return false
}

func (m *matcher) close(i int, p string, depth int) bool {
	n := len(m.captures) - 1
	for n >= 0 && m.captures[n].end != openCapture {
		n--
	}
	if n < 0 {
		m.l.RaiseError("invalid pattern capture")
	}
	if m.captures[n].end = i; m.match(i, p, depth) {
		return true
	}
	m.captures[n].end = openCapture
	return false
}

// repeat matches a class with a quantifier, and then the rest of the pattern.
func (m *matcher) repeat(i int, class string, quantifier byte, rest string, depth int) bool {
	if quantifier == '-' {
		for ; !m.match(i, rest, depth); i++ {
			if !m.has(i, class) {
				return false
			}
		}
		return true
	}
	end := i
	for m.has(end, class) && (quantifier != '?' || end == i) {
		m.vm.check(m.l, 0)
		end++
	}
	if quantifier == '+' {
		i++
	}
	for end >= i && !m.match(end, rest, depth) {
		end--
	}
	return end >= i
}

// special matches %b, %f or a reference to a capture. It returns the index after it, or -1.
func (m *matcher) special(i int, kind byte, p string) (next int, rest string) {
	switch {
	case kind == 'b' && len(p) >= 2:
		for level := 0; i < len(m.text) && (level > 0 || m.text[i] == p[0]); i++ {
			if level > 0 && m.text[i] == p[1] {
				level--
			} else if m.text[i] == p[0] {
				level++
			}
			if level == 0 {
				return i + 1, p[2:]
			}
		}
	case kind == 'f' && strings.HasPrefix(p, "["):
		if class, rest := m.cutClass(p); !inClass(m.byteAt(i-1), class) && inClass(m.byteAt(i), class) {
			return i, rest
		}
	case isDigit(kind) && int(kind-'1') < len(m.captures):
		if s, ok := m.captured(int(kind - '1')).(lua.LString); ok && strings.HasPrefix(m.text[i:], string(s)) {
			return i + len(s), p
		}
	default:
		m.l.RaiseError("malformed pattern (at '%%%c')", kind)
	}
	return -1, ""
}

func (m *matcher) byteAt(i int) byte {
	if i < 0 || i >= len(m.text) {
		return 0
	}
	return m.text[i]
}

func (m *matcher) has(i int, class string) bool { return i < len(m.text) && inClass(m.text[i], class) }

// cutClass splits off the part of a pattern that matches one byte: x, %x or [set].
func (m *matcher) cutClass(p string) (class, rest string) {
	last := 0
	switch p[0] {
	case '%':
		last = 1
	case '[':
		first := len(p) - len(strings.TrimPrefix(p[1:], "^"))
		for last = first; last < len(p) && (last == first || p[last] != ']'); last++ {
			if p[last] == '%' {
				last++
			}
		}
	}
	if last >= len(p) {
		m.l.RaiseError("malformed pattern (unfinished '%c')", p[0])
	}
	return p[:last+1], p[last+1:]
}

func inClass(c byte, class string) bool {
	switch {
	case len(class) == 1:
		return class == "." || class[0] == c
	case class[0] == '%':
		return inNamedClass(c, class[1])
	}
	set, negated := strings.CutPrefix(class[1:len(class)-1], "^")
	found := false
	for set != "" && !found {
		switch {
		case len(set) > 1 && set[0] == '%':
			found, set = inNamedClass(c, set[1]), set[2:]
		case len(set) > 2 && set[1] == '-':
			found, set = set[0] <= c && c <= set[2], set[3:]
		default:
			found, set = set[0] == c, set[1:]
		}
	}
	return found != negated
}

func isDigit(c byte) bool { return c-'0' < 10 }

// inNamedClass matches %name. A capital name stands for the complement.
func inNamedClass(c, name byte) (in bool) {
	const lowerBit = 'a' - 'A'
	letter := (c|lowerBit)-'a' < 26
	switch name | lowerBit {
	case 'a':
		in = letter
	case 'c':
		in = c < ' ' || c == 0x7f
	case 'd':
		in = isDigit(c)
	case 'l':
		in = c-'a' < 26
	case 'p':
		in = c > ' ' && c < 0x7f && !letter && !isDigit(c)
	case 's':
		in = strings.IndexByte(spaces, c) >= 0
	case 'u':
		in = c-'A' < 26
	case 'w':
		in = letter || isDigit(c)
	case 'x':
		in = isDigit(c) || (c|lowerBit)-'a' < 6
	case 'z':
		in = c == 0
	default:
		return c == name
	}
	return in == (name&lowerBit != 0)
}

// captured returns a capture. In a pattern without any, the first one is the whole match.
func (m *matcher) captured(i int) lua.LValue {
	switch {
	case i == 0 && len(m.captures) == 0:
		return lua.LString(m.text[m.start:m.end])
	case i >= len(m.captures):
		m.l.RaiseError("invalid capture index")
	case m.captures[i].end == openCapture:
		m.l.RaiseError("unfinished capture")
	case m.captures[i].end == positionCapture:
		return lua.LNumber(m.captures[i].start + 1)
	}
	return lua.LString(m.text[m.captures[i].start:m.captures[i].end])
}

func (m *matcher) pushCaptures(atLeast int) int {
	n := max(len(m.captures), atLeast)
	for i := range n {
		m.l.Push(m.captured(i))
	}
	return n
}
