package script

import (
	lua "github.com/yuin/gopher-lua"
)

// gopher-lua keeps all positive integer keys of a table in one array, which it fills up to the
// highest. So scripts index tables through the functions of this file. These put a key into the
// array only if the one before it is there, and otherwise into the table's hash.
//
// Invariant: no key of the hash follows a value of the array. So # and ipairs need only the array.

// sparseKey is an integer key in the hash.
type sparseKey struct{ lua.LNumber }

var (
	// removed is the value of a sparse key that was set to nil. next can still go on from it.
	removed lua.LValue = &lua.LUserData{}
	// sparseMark is a removed key in each table that has had sparse ones.
	sparseMark lua.LValue = sparseKey{}
)

func isSparse(t *lua.LTable) bool { return t.RawGetH(sparseMark) == removed }

// arrayIndex returns the index that gopher-lua would give to a key, or 0.
func arrayIndex(key lua.LValue) int {
	if n, _ := key.(lua.LNumber); n >= 1 && n < lua.LNumber(lua.MaxArrayIndex) && n == lua.LNumber(int(n)) {
		return int(n)
	}
	return 0
}

func sparseValue(t *lua.LTable, i int) lua.LValue {
	if i > 0 && isSparse(t) {
		if value := t.RawGetH(sparseKey{lua.LNumber(i)}); value != removed {
			return value
		}
	}
	return lua.LNil
}

func rawGet(t *lua.LTable, key lua.LValue) lua.LValue {
	if value := t.RawGet(key); value != lua.LNil {
		return value
	}
	return sparseValue(t, arrayIndex(key))
}

func rawSet(t *lua.LTable, key, value lua.LValue) {
	switch i := arrayIndex(key); {
	case i == 0:
		t.RawSet(key, value)
	case t.RawGetInt(i) != lua.LNil:
		t.RawSetInt(i, value)
		if value == lua.LNil {
			trim(t, i)
		}
	case value == lua.LNil:
		if sparseValue(t, i) != lua.LNil {
			t.RawSetH(sparseKey{lua.LNumber(i)}, removed)
		}
	case i > 1 && t.RawGetInt(i-1) == lua.LNil:
		t.RawSetH(sparseMark, removed)
		t.RawSetH(sparseKey{lua.LNumber(i)}, value)
	default:
		for ; value != lua.LNil; i, value = i+1, sparseValue(t, i+1) {
			if t.RawSetInt(i, value); isSparse(t) {
				t.RawSetH(sparseKey{lua.LNumber(i)}, lua.LNil)
			}
		}
	}
}

// trim shortens the array if an index that was set to nil was its last one. Otherwise each # would
// walk over all the nils at its end.
func trim(t *lua.LTable, i int) {
	for n := t.Len(); i > n; i-- {
		t.Remove(i)
	}
}

// checkedSet is rawSet that refuses the keys nil and NaN.
func checkedSet(l *lua.LState, t *lua.LTable, key, value lua.LValue) {
	if arrayIndex(key) == 0 {
		l.RawSet(t, key, value)
	} else {
		rawSet(t, key, value)
	}
}

func rawNext(t *lua.LTable, key lua.LValue) (next, value lua.LValue) {
	if n := lua.LNumber(arrayIndex(key)); n > 0 && isSparse(t) && t.RawGetH(sparseKey{n}) != lua.LNil {
		key = sparseKey{n}
	} else if n > 0 && t.RawGet(key) == lua.LNil && int(n) > t.Len() {
		// The array may have shrunk. gopher-lua finds the first key of the hash only from its end.
		key = lua.LNil
		if last := t.Len(); last > 0 {
			key = lua.LNumber(last)
		}
	}
	for next, value = t.Next(key); value == removed; {
		next, value = t.Next(next)
	}
	if sparse, ok := next.(sparseKey); ok {
		next = sparse.LNumber
	}
	return next, value
}

// holder follows the tables in a field of metatables to the one that holds an integer key, or
// should get it. It returns nil if gopher-lua can take over: for other keys, functions and errors.
func holder(l *lua.LState, object, key lua.LValue, field string) *lua.LTable {
	for n := 0; n < lua.MaxTableGetLoop && arrayIndex(key) > 0; n++ {
		t, ok := object.(*lua.LTable)
		if !ok || t.Metatable == lua.LNil || rawGet(t, key) != lua.LNil {
			return t
		}
		if object = l.GetMetaField(t, field); object == lua.LNil {
			return t
		}
	}
	return nil
}

// index is object[key].
func index(l *lua.LState, object, key lua.LValue) lua.LValue {
	if t := holder(l, object, key, "__index"); t != nil {
		return rawGet(t, key)
	}
	return l.GetTable(object, key)
}

var indexFunctions = functions{
	getName: func(l *lua.LState) int { return push(l, index(l, l.Get(1), l.Get(2))) },
	setName: func(l *lua.LState) int {
		if t := holder(l, l.Get(1), l.Get(2), "__newindex"); t != nil {
			rawSet(t, l.Get(2), l.Get(3))
		} else {
			l.SetTable(l.Get(1), l.Get(2), l.Get(3))
		}
		return 0
	},
	// A constructor puts all its integer keys into the hash. Then it moves those that need it.
	keyName: func(l *lua.LState) int {
		if i := arrayIndex(l.Get(1)); i > 0 {
			return push(l, sparseKey{lua.LNumber(i)})
		}
		return 1
	},
	tableName: func(l *lua.LState) int {
		t := l.CheckTable(1)
		t.RawSetH(sparseMark, removed)
		for key, value := t.Next(lua.LNil); key != lua.LNil; key, value = t.Next(key) {
			if sparse, ok := key.(sparseKey); ok && value != removed {
				if t.RawSetH(key, lua.LNil); t.RawGet(sparse.LNumber) == lua.LNil {
					rawSet(t, sparse.LNumber, value)
				}
			}
		}
		return 1
	},
}
