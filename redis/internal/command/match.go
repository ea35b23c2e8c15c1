package command

import "strings"

// Match reports whether s matches a pattern of KEYS or PSUBSCRIBE. The time is at most proportional
// to the product of the lengths.
func Match(pattern, s string) bool {
	p, i := 0, 0
	afterStar, resume := -1, 0
	for i < len(s) {
		if p < len(pattern) {
			if pattern[p] == '*' {
				p++
				afterStar, resume = p, i
				continue
			}
			if n, ok := matchByte(pattern[p:], s[i]); ok {
				p, i = p+n, i+1
				continue
			}
		}
		if afterStar < 0 {
			return false
		}
		resume++ // the last star takes one more byte
		p, i = afterStar, resume
	}
	return strings.TrimLeft(pattern[p:], "*") == ""
}

// Literal returns a prefix of everything that matches a pattern.
func Literal(pattern string) string {
	if i := strings.IndexAny(pattern, `*?[\`); i >= 0 {
		return pattern[:i]
	}
	return pattern
}

// matchByte matches b with the first item of a pattern, and returns the length of this item.
func matchByte(p string, b byte) (n int, ok bool) {
	switch {
	case p[0] == '?':
		return 1, true
	case p[0] == '\\' && len(p) > 1:
		return 2, p[1] == b
	case p[0] != '[':
		return 1, p[0] == b
	}
	n = 1
	negated := strings.HasPrefix(p, "[^")
	if negated {
		n++
	}
	for n < len(p) && p[n] != ']' {
		switch {
		case p[n] == '\\' && n+1 < len(p):
			ok, n = ok || p[n+1] == b, n+2
		case n+2 < len(p) && p[n+1] == '-':
			ok, n = ok || min(p[n], p[n+2]) <= b && b <= max(p[n], p[n+2]), n+3
		default:
			ok, n = ok || p[n] == b, n+1
		}
	}
	return min(n+1, len(p)), ok != negated
}
