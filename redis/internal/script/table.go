package script

import (
	"iter"
	"sort"

	lua "github.com/yuin/gopher-lua"
)

// entries yields the keys and values of a table in the order of pairs.
func entries(t *lua.LTable) iter.Seq2[lua.LValue, lua.LValue] {
	return func(yield func(key, value lua.LValue) bool) {
		for key, value := rawNext(t, lua.LNil); key != lua.LNil && yield(key, value); {
			key, value = rawNext(t, key)
		}
	}
}

// shape returns the number of entries of a table and its highest key. That is -1 unless all keys
// are positive integers.
func shape(t *lua.LTable) (count, highest int) {
	for key := range entries(t) {
		count++
		if n, _ := key.(lua.LNumber); highest < 0 || n < 1 || n != lua.LNumber(int(n)) {
			highest = -1
		} else {
			highest = max(highest, int(n))
		}
	}
	return count, highest
}

// tableFunctions replace those of gopher-lua, which count elements that were set to nil.
func (v *vm) tableFunctions() functions {
	return functions{"insert": v.insert, "remove": v.remove, "sort": v.sort, "concat": v.join, "maxn": maxn}
}

func maxn(l *lua.LState) int {
	var highest lua.LNumber
	for key := range entries(l.CheckTable(1)) {
		n, _ := key.(lua.LNumber)
		highest = max(highest, n)
	}
	return push(l, highest)
}

func (v *vm) insert(l *lua.LState) int {
	t := v.writable(l)
	switch n := t.Len(); {
	case l.GetTop() == 2:
		rawSet(t, lua.LNumber(n+1), l.Get(2))
	case l.GetTop() == 3:
		at := intArg(l, 2)
		if at <= n && !isSparse(t) {
			t.Insert(at, l.Get(3))
			break
		}
		for i := n; i >= at && at > 0; i-- {
			rawSet(t, lua.LNumber(i+1), rawGet(t, lua.LNumber(i)))
		}
		rawSet(t, lua.LNumber(at), l.Get(3))
	default:
		l.RaiseError("wrong number of arguments to 'insert'")
	}
	return 0
}

func (v *vm) remove(l *lua.LState) int {
	t := v.writable(l)
	n := t.Len()
	i := optionalInt(l, 2, n)
	if i < 1 || i > n {
		return 0
	}
	value := rawGet(t, lua.LNumber(i))
	for ; i < n && isSparse(t); i++ {
		rawSet(t, lua.LNumber(i), rawGet(t, lua.LNumber(i+1)))
	}
	t.Remove(i)
	return push(l, value)
}

func (v *vm) sort(l *lua.LState) int {
	t, less := v.writable(l), l.OptFunction(2, nil)
	values := make([]lua.LValue, t.Len())
	for i := range values {
		values[i] = rawGet(t, lua.LNumber(i+1))
	}
	sort.Slice(values, func(i, j int) bool {
		if v.check(l, 0); less == nil {
			return l.LessThan(values[i], values[j])
		}
		push(l, less, values[i], values[j])
		l.Call(2, 1)
		result := l.ToBool(-1)
		l.Pop(1)
		return result
	})
	for i, value := range values {
		rawSet(t, lua.LNumber(i+1), value)
	}
	return 0
}

func (v *vm) join(l *lua.LState) int {
	t, separator := l.CheckTable(1), ""
	if l.Get(2) != lua.LNil {
		separator = stringArg(l, 2)
	}
	var out []byte
	for i, last := optionalInt(l, 3, 1), optionalInt(l, 4, t.Len()); i <= last; i++ {
		value := rawGet(t, lua.LNumber(i))
		s, ok := asString(value)
		if !ok {
			l.RaiseError("invalid value (%s) at index %d in table for 'concat'", value.Type(), i)
		}
		if out = append(out, s...); i < last {
			out = append(out, separator...)
		}
		v.check(l, len(out))
	}
	return push(l, lua.LString(out))
}

func unpack(l *lua.LState) int {
	t := l.CheckTable(1)
	first, last := optionalInt(l, 2, 1), optionalInt(l, 3, t.Len())
	if last-first >= maxStackValues/2 {
		l.RaiseError("too many results to unpack")
	}
	for i := first; i <= last; i++ {
		l.Push(rawGet(t, lua.LNumber(i)))
	}
	return max(0, last-first+1)
}
