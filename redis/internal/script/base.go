package script

import (
	"errors"
	"math"
	"strconv"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

const (
	// luaDigits is the precision with which Lua prints numbers.
	luaDigits = 14
	spaces    = " \t\n\v\f\r"
)

// push returns values from a function.
func push(l *lua.LState, values ...lua.LValue) int {
	for _, value := range values {
		l.Push(value)
	}
	return len(values)
}

func finite(f float64) bool { return !math.IsInf(f, 0) && !math.IsNaN(f) }

// formatNumber is the format %g of C.
func formatNumber(n lua.LNumber, digits int) string {
	s := strconv.FormatFloat(float64(n), 'g', digits, 64)
	if !finite(float64(n)) {
		return strings.ToLower(strings.TrimPrefix(s, "+"))
	}
	return s
}

// asString converts a string or a number.
func asString(value lua.LValue) (string, bool) {
	if n, ok := value.(lua.LNumber); ok {
		return formatNumber(n, luaDigits), true
	}
	s, ok := value.(lua.LString)
	return string(s), ok
}

// asNumber converts a number or a string.
func asNumber(value lua.LValue) (lua.LNumber, bool) {
	text, ok := value.(lua.LString)
	if !ok {
		n, ok := value.(lua.LNumber)
		return n, ok
	}
	s := strings.Trim(string(text), spaces)
	if strings.ContainsAny(s, "xX") && !strings.ContainsAny(s, "pP") {
		s += "p0"
	}
	f, err := strconv.ParseFloat(s, 64)
	return lua.LNumber(f), !errors.Is(err, strconv.ErrSyntax) && !strings.Contains(s, "_")
}

func stringArg(l *lua.LState, i int) string {
	s, ok := asString(l.Get(i))
	if !ok {
		l.TypeError(i, lua.LTString)
	}
	return s
}

func numberArg(l *lua.LState, i int) float64 {
	n, ok := asNumber(l.Get(i))
	if !ok {
		l.TypeError(i, lua.LTNumber)
	}
	return float64(n)
}

// intArg returns an argument within 32 bits, so that sums and products do not overflow.
func intArg(l *lua.LState, i int) int {
	return int(int32(min(max(numberArg(l, i), math.MinInt32), math.MaxInt32)))
}

func optionalInt(l *lua.LState, i, otherwise int) int {
	if l.Get(i) == lua.LNil {
		return otherwise
	}
	return intArg(l, i)
}

func (v *vm) baseFunctions() functions {
	return functions{
		concatName: v.concat, numberName: toNumber, "error": raise, "tonumber": toNumber, "unpack": unpack,
		"tostring": func(l *lua.LState) int {
			if s, ok := asString(l.CheckAny(1)); ok {
				return push(l, lua.LString(s))
			}
			return push(l, l.ToStringMeta(l.Get(1)))
		},
		"pcall": func(l *lua.LState) int {
			l.CheckAny(1)
			if !v.protect(l) {
				if text, ok := errorField(l.Get(2)); ok {
					l.Replace(2, text)
				}
			}
			return l.GetTop()
		},
		"xpcall": func(l *lua.LState) int {
			handler := l.CheckAny(2)
			if l.SetTop(1); !v.protect(l) {
				l.Replace(1, handler)
				v.protect(l)
				return push(l, lua.LFalse, l.Get(2))
			}
			return l.GetTop()
		},
		"loadstring": func(l *lua.LState) int {
			proto, err := compile(stringArg(l, 1))
			if err != nil {
				if !isMistake(err) {
					v.exceed(err.Error())
				}
				return push(l, lua.LNil, lua.LString(err.Error()))
			}
			return push(l, v.root.NewFunctionFromProto(proto))
		},
	}
}

// raise is the function error.
func raise(l *lua.LState) int {
	value := l.Get(1)
	if level := optionalInt(l, 2, 1); level > 0 && lua.LVCanConvToString(value) {
		if where := l.Where(level); strings.HasPrefix(where, chunkName) {
			value = lua.LString(where + " " + stringArg(l, 1))
		}
	}
	l.Error(value, 0)
	return 0
}

// protect replaces a function and its arguments by the results of pcall. The call gets a thread of
// its own. After an error, gopher-lua detaches the closures of all frames of a thread from their
// local variables, also of the frames that go on.
func (v *vm) protect(l *lua.LState) (ok bool) {
	if v.depth == len(v.threads) {
		l.RaiseError("stack overflow: more than %d levels of pcall", maxProtectedCalls)
	}
	inner := v.enter()
	defer func() { inner.SetTop(0); v.depth-- }()
	l.XMoveTo(inner, l.GetTop())
	if err := inner.PCall(inner.GetTop()-1, lua.MultRet, nil); err != nil {
		v.caught(err)
		v.threads[v.depth-1] = nil
		push(l, lua.LFalse, thrown(err))
		return false
	}
	l.Push(lua.LTrue)
	inner.XMoveTo(l, inner.GetTop())
	return true
}

// concat is the operator "..", which works from right to left.
func (v *vm) concat(l *lua.LState) int {
	for top := l.GetTop(); top > 1; top = l.GetTop() {
		first := top + 1
		for first > 1 && lua.LVCanConvToString(l.Get(first-1)) {
			first--
		}
		if first >= top {
			concatByMetatable(l)
			continue
		}
		parts, size := make([]string, 0, 8), 0
		for i := first; i <= top; i++ {
			s := stringArg(l, i)
			parts, size = append(parts, s), size+len(s)
		}
		v.check(l, size)
		l.SetTop(first - 1)
		l.Push(lua.LString(strings.Join(parts, "")))
	}
	return 1
}

// concatByMetatable joins the last two values of the stack.
func concatByMetatable(l *lua.LState) {
	a, b := l.Get(-2), l.Get(-1)
	method := l.GetMetaField(a, "__concat")
	if method == lua.LNil {
		method = l.GetMetaField(b, "__concat")
	}
	if method == lua.LNil {
		if lua.LVCanConvToString(a) {
			a = b
		}
		l.RaiseError("attempt to concatenate a %s value", a.Type())
	}
	l.Pop(2)
	push(l, method, a, b)
	l.Call(2, 1)
}

func toNumber(l *lua.LState) int {
	if base := optionalInt(l, 2, 10); base != 10 {
		s := strings.ToLower(strings.Trim(stringArg(l, 1), spaces))
		if base == 16 {
			s = strings.TrimPrefix(s, "0x")
		}
		if n, err := strconv.ParseUint(s, base, 64); err == nil {
			return push(l, lua.LNumber(n))
		}
	} else if n, ok := asNumber(l.CheckAny(1)); ok {
		return push(l, n)
	}
	return push(l, lua.LNil)
}
