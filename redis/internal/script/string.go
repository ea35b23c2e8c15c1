package script

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

func (v *vm) stringFunctions() functions {
	return functions{
		"format": v.format, "gsub": v.gsub, "gmatch": v.gmatch, "gfind": v.gmatch,
		"find":  func(l *lua.LState) int { return v.find(l, true) },
		"match": func(l *lua.LState) int { return v.find(l, false) },
		"lower": changeCase('A'), "upper": changeCase('a'),
		"sub": func(l *lua.LState) int {
			return push(l, lua.LString(substring(stringArg(l, 1), intArg(l, 2), optionalInt(l, 3, -1))))
		},
		"byte": func(l *lua.LState) int {
			first := optionalInt(l, 2, 1)
			s := substring(stringArg(l, 1), first, optionalInt(l, 3, first))
			for i := range len(s) {
				l.Push(lua.LNumber(s[i]))
			}
			return len(s)
		},
		"rep": func(l *lua.LState) int {
			s, n := stringArg(l, 1), max(intArg(l, 2), 0)
			v.check(l, len(s)*n)
			return push(l, lua.LString(strings.Repeat(s, n)))
		},
	}
}

// position converts an index that counts from the end if it is negative.
func position(s string, i int) int {
	if i < 0 {
		return len(s) + 1 + i
	}
	return i
}

func substring(s string, first, last int) string {
	if first, last = max(position(s, first), 1), min(position(s, last), len(s)); first > last {
		return ""
	}
	return s[first-1 : last]
}

// changeCase changes the 26 letters that begin with a. Other bytes stay, whatever their encoding.
func changeCase(a byte) lua.LGFunction {
	return func(l *lua.LState) int {
		b := []byte(stringArg(l, 1))
		for i := range b {
			if b[i]-a < 26 {
				b[i] ^= 'a' - 'A'
			}
		}
		return push(l, lua.LString(b))
	}
}

var (
	// directive is what follows % in a format: flags, width, precision, conversion.
	directive = regexp.MustCompile(`^([-+ #0]{0,5})(\d{0,2})(\.\d{0,2})?([%cdiuoxXeEfgGqs])`)
	quoter    = strings.NewReplacer(`"`, `\"`, `\`, `\\`, "\n", "\\\n", "\r", `\r`, "\x00", `\000`)
)

func (v *vm) format(l *lua.LState) int {
	var out []byte
	for rest, arg := stringArg(l, 1), 1; ; {
		text, after, more := strings.Cut(rest, "%")
		out = append(out, text...)
		if v.check(l, len(out)); !more {
			return push(l, lua.LString(out))
		}
		d := directive.FindStringSubmatch(after)
		if d == nil {
			l.RaiseError("invalid option '%%%.1s' to 'format'", after)
			return 0
		}
		if rest = after[len(d[0]):]; d[4] == "%" {
			out = append(out, '%')
			continue
		}
		arg++
		out = append(out, formatOne(l, arg, d[1], d[2], d[3], d[4])...)
	}
}

func formatOne(l *lua.LState, arg int, flags, width, precision, verb string) string {
	var s string
	switch spec := "%" + flags + width + precision; verb {
	case "d", "i":
		return fmt.Sprintf(spec+"d", int64(numberArg(l, arg)))
	case "u", "o", "x", "X":
		return fmt.Sprintf(spec+strings.ReplaceAll(verb, "u", "d"), unsigned(numberArg(l, arg)))
	case "q":
		return `"` + quoter.Replace(stringArg(l, arg)) + `"`
	case "c":
		s = string([]byte{byte(intArg(l, arg))})
	case "s":
		if s = stringArg(l, arg); precision != "" {
			n, _ := strconv.Atoi(precision[1:])
			s = s[:min(n, len(s))]
		}
	default:
		if precision == "" {
			spec += ".6"
		}
		f := numberArg(l, arg)
		if finite(f) {
			return fmt.Sprintf(spec+verb, f)
		}
		s = formatNumber(lua.LNumber(f), 1)
	}
	n, _ := strconv.Atoi(width) // in bytes; fmt would count characters
	padding := strings.Repeat(" ", max(0, n-len(s)))
	if strings.Contains(flags, "-") {
		return s + padding
	}
	return padding + s
}

// unsigned returns the 64 bits of an integer, which may be negative.
func unsigned(f float64) uint64 {
	if f < 0 {
		return uint64(int64(f))
	}
	return uint64(f)
}

// find is string.find, which returns the positions of the match, or string.match.
func (v *vm) find(l *lua.LState, positions bool) int {
	m := v.newMatcher(l)
	from := min(max(position(m.text, optionalInt(l, 3, 1))-1, 0), len(m.text))
	if positions && (l.ToBool(4) || !strings.ContainsAny(m.pattern, "^$*+?.([%-")) {
		if i := strings.Index(m.text[from:], m.pattern); i >= 0 {
			return push(l, lua.LNumber(from+i+1), lua.LNumber(from+i+len(m.pattern)))
		}
		return push(l, lua.LNil)
	}
	m.pattern, m.anchored = strings.CutPrefix(m.pattern, "^")
	switch {
	case !m.search(from):
		return push(l, lua.LNil)
	case positions:
		return push(l, lua.LNumber(m.start+1), lua.LNumber(m.end)) + m.pushCaptures(0)
	}
	return m.pushCaptures(1)
}

func (v *vm) gmatch(l *lua.LState) int {
	m, from := v.newMatcher(l), 0
	return push(l, l.NewFunction(func(l *lua.LState) int {
		if m.l = l; !m.search(from) {
			return 0
		}
		from = max(m.end, m.start+1)
		return m.pushCaptures(1)
	}))
}

func (v *vm) gsub(l *lua.LState) int {
	m := v.newMatcher(l)
	l.CheckTypes(3, lua.LTString, lua.LTNumber, lua.LTTable, lua.LTFunction)
	limit := optionalInt(l, 4, len(m.text)+1)
	if m.pattern, m.anchored = strings.CutPrefix(m.pattern, "^"); m.anchored {
		limit = min(limit, 1)
	}
	var out []byte
	copied, n := 0, 0
	for from := 0; n < limit && m.search(from); n++ {
		out = m.appendReplacement(append(out, m.text[copied:m.start]...), l.Get(3))
		copied, from = m.end, max(m.end, m.start+1)
		v.check(l, len(out)+len(m.text)-copied)
	}
	return push(l, lua.LString(append(out, m.text[copied:]...)), lua.LNumber(n))
}

func (m *matcher) appendReplacement(out []byte, with lua.LValue) []byte {
	if template, ok := asString(with); ok {
		return m.expand(out, template)
	}
	var value lua.LValue
	if with.Type() == lua.LTTable {
		value = index(m.l, with, m.captured(0))
	} else {
		m.l.Push(with)
		m.l.Call(m.pushCaptures(1), 1)
		value = m.l.Get(-1)
		m.l.Pop(1)
	}
	s, ok := asString(value)
	if lua.LVIsFalse(value) {
		s = m.text[m.start:m.end]
	} else if !ok {
		m.l.RaiseError("invalid replacement value (a %s)", value.Type())
	}
	return append(out, s...)
}

// expand appends a template in which %1 stands for the first capture, and %0 for the match.
func (m *matcher) expand(out []byte, template string) []byte {
	for {
		text, rest, _ := strings.Cut(template, "%")
		if out = append(out, text...); rest == "" {
			return out
		}
		s := rest[:1]
		if s == "0" {
			s = m.text[m.start:m.end]
		} else if isDigit(s[0]) {
			s, _ = asString(m.captured(int(s[0] - '1')))
		}
		out, template = append(out, s...), rest[1:]
		m.vm.check(m.l, len(out))
	}
}
