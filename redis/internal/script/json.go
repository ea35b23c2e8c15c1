package script

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	lua "github.com/yuin/gopher-lua"
)

// The library cjson. Strings in Redis are bytes, and encoding/json replaces those that are not
// UTF-8, so it cannot be used.

// jsonOptions are the settings of cjson. They last for one run. Switches are 0 or 1.
type jsonOptions struct {
	encodeDepth, decodeDepth, digits         int
	encodeInvalid, decodeInvalid, keepBuffer int
	// An array is sparse if its highest index is above sparseSafe, and above sparseRatio times the
	// number of its elements. It is an error then or, with sparseAsObject, an object.
	sparseAsObject, sparseRatio, sparseSafe int
}

var defaultJSON = jsonOptions{
	encodeDepth: maxDepth, decodeDepth: maxDepth, digits: luaDigits, decodeInvalid: 1, keepBuffer: 1, sparseRatio: 2, sparseSafe: 10,
}

// In a JSON string, a backslash and a byte of escapeNames stand for that of escaped.
const escaped, escapeNames = "\"\\/\b\f\n\r\t", `"\/bfnrt`

func (v *vm) jsonFunctions() functions {
	o := &v.json
	one := func(option *int, highest int) lua.LGFunction {
		return func(l *lua.LState) int { return push(l, setOption(l, 1, option, highest)) }
	}
	return functions{
		"encode": func(l *lua.LState) int { return push(l, lua.LString(v.appendJSON(l, nil, l.CheckAny(1), 1))) },
		"decode": func(l *lua.LState) int {
			d := jsonDecoder{vm: v, l: l, text: stringArg(l, 1)}
			value := d.value(1)
			d.skipSpace()
			d.expect(d.at == len(d.text), "the end")
			return push(l, value)
		},
		"encode_max_depth": one(&o.encodeDepth, maxDepth), "decode_max_depth": one(&o.decodeDepth, maxDepth),
		"encode_invalid_numbers": one(&o.encodeInvalid, 1), "decode_invalid_numbers": one(&o.decodeInvalid, 1),
		"encode_number_precision": one(&o.digits, luaDigits), "encode_keep_buffer": one(&o.keepBuffer, 1),
		"encode_sparse_array": func(l *lua.LState) int {
			return push(l, setOption(l, 1, &o.sparseAsObject, 1),
				setOption(l, 2, &o.sparseRatio, maxStringBytes), setOption(l, 3, &o.sparseSafe, maxStringBytes))
		},
	}
}

// setOption sets an option if there is an argument for it, and returns its value.
func setOption(l *lua.LState, arg int, option *int, highest int) lua.LValue {
	switch l.Get(arg) {
	case lua.LNil:
	case lua.LTrue, lua.LString("on"):
		*option = 1
	case lua.LFalse, lua.LString("off"):
		*option = 0
	default:
		*option = min(max(intArg(l, arg), 0), highest)
	}
	if highest == 1 {
		return lua.LBool(*option == 1)
	}
	return lua.LNumber(*option)
}

func (v *vm) appendJSON(l *lua.LState, out []byte, value lua.LValue, depth int) []byte {
	switch value := value.(type) {
	case lua.LString:
		out = appendJSONString(out, string(value))
	case lua.LNumber:
		if !finite(float64(value)) && v.json.encodeInvalid == 0 {
			l.RaiseError("Cannot serialise number: must not be NaN or Inf")
		}
		out = append(out, formatNumber(value, v.json.digits)...)
	case lua.LBool:
		out = append(out, value.String()...)
	case *lua.LNilType, *lua.LUserData:
		out = append(out, "null"...)
	case *lua.LTable:
		out = v.appendJSONTable(l, out, value, depth)
	default:
		l.RaiseError("Cannot serialise %s: type not supported", value.Type())
	}
	v.check(l, len(out))
	return out
}

func (v *vm) appendJSONTable(l *lua.LState, out []byte, t *lua.LTable, depth int) []byte {
	o := &v.json
	if v.check(l, len(out)); depth > o.encodeDepth {
		l.RaiseError("Cannot serialise, excessive nesting (%d)", depth)
	}
	count, highest := shape(t)
	switch sparse := o.sparseRatio > 0 && highest > max(count*o.sparseRatio, o.sparseSafe); {
	case count == 0:
		return append(out, "{}"...)
	case sparse && o.sparseAsObject == 0:
		l.RaiseError("Cannot serialise table: excessively sparse array")
	case !sparse && highest > 0:
		out = append(out, '[')
		for i := range highest {
			out = append(v.appendJSON(l, out, rawGet(t, lua.LNumber(i+1)), depth+1), ',')
		}
		return append(out[:len(out)-1], ']')
	}
	out = append(out, '{')
	for key, value := range entries(t) {
		name, ok := asString(key)
		if !ok {
			l.RaiseError("Cannot serialise %s: table key must be a number or string", key.Type())
		}
		out = append(v.appendJSON(l, append(appendJSONString(out, name), ':'), value, depth+1), ',')
	}
	return append(out[:len(out)-1], '}')
}

func appendJSONString(out []byte, s string) []byte {
	out = append(out, '"')
	for _, c := range []byte(s) {
		if i := strings.IndexByte(escaped, c); i >= 0 {
			out = append(out, '\\', escapeNames[i])
		} else if c < ' ' || c == 0x7f {
			out = fmt.Appendf(out, `\u%04x`, c)
		} else {
			out = append(out, c)
		}
	}
	return append(out, '"')
}

type jsonDecoder struct {
	vm   *vm
	l    *lua.LState
	text string
	at   int
}

func (d *jsonDecoder) expect(ok bool, what string) {
	if !ok {
		d.l.RaiseError("Expected %s but found invalid token at character %d", what, d.at+1)
	}
}

func (d *jsonDecoder) skipSpace() {
	d.at = len(d.text) - len(strings.TrimLeft(d.text[d.at:], " \t\r\n"))
}

// take skips a token if it is the next one.
func (d *jsonDecoder) take(token string) bool {
	if d.skipSpace(); !strings.HasPrefix(d.text[d.at:], token) {
		return false
	}
	d.at += len(token)
	return true
}

func (d *jsonDecoder) value(depth int) lua.LValue {
	switch d.vm.check(d.l, 0); {
	case d.take(`"`):
		return lua.LString(d.quoted())
	case d.take("{"):
		return d.table(d.l.CreateTable(0, 1), "}", depth)
	case d.take("["):
		return d.table(d.l.CreateTable(1, 0), "]", depth)
	case d.take("true"):
		return lua.LTrue
	case d.take("false"):
		return lua.LFalse
	case d.take("null"):
		return d.vm.null
	}
	word := d.text[d.at:]
	if end := strings.IndexAny(word, ",]}"); end >= 0 {
		word = word[:end]
	}
	n, ok := asNumber(lua.LString(word))
	d.expect(ok && (finite(float64(n)) || d.vm.json.decodeInvalid == 1), "value")
	d.at += len(word)
	return n
}

func (d *jsonDecoder) table(t *lua.LTable, end string, depth int) lua.LValue {
	if depth > d.vm.json.decodeDepth {
		d.l.RaiseError("Found too many nested data structures (%d) at character %d", depth, d.at)
	}
	for i := 1; !d.take(end); i++ {
		d.expect(i == 1 || d.take(","), "comma")
		if end == "]" {
			t.RawSetInt(i, d.value(depth+1))
			continue
		}
		d.expect(d.take(`"`), "object key string")
		key := d.quoted()
		d.expect(d.take(":"), "colon")
		t.RawSetString(key, d.value(depth+1))
	}
	return t
}

// quoted reads the rest of a string.
func (d *jsonDecoder) quoted() string {
	var out []byte
	for {
		n := strings.IndexAny(d.text[d.at:], `"\`)
		d.expect(n >= 0, "the end of the string")
		out = append(out, d.text[d.at:d.at+n]...)
		if d.at += n; d.take(`"`) {
			return string(out)
		}
		d.expect(d.at+1 < len(d.text), "escape code")
		if i := strings.IndexByte(escapeNames, d.text[d.at+1]); i >= 0 {
			out, d.at = append(out, escaped[i]), d.at+2
			continue
		}
		r := d.codeUnit()
		if utf16.IsSurrogate(r) {
			r = utf16.DecodeRune(r, d.codeUnit())
			d.expect(r != utf8.RuneError, "surrogate pair")
		}
		out = utf8.AppendRune(out, r)
	}
}

// codeUnit reads \uXXXX.
func (d *jsonDecoder) codeUnit() rune {
	digits, ok := strings.CutPrefix(d.text[d.at:], `\u`)
	d.expect(ok && len(digits) >= 4, "escape code")
	n, err := strconv.ParseUint(digits[:4], 16, 16)
	d.expect(err == nil, "escape code")
	d.at += len(`\u0000`)
	return rune(n)
}
