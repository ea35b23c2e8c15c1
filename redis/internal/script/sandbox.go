package script

import (
	"cmp"
	"math"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

type functions = map[string]lua.LGFunction

// keptGlobals are the globals of gopher-lua that scripts get. None reaches files, the process, or
// the environment of a function.
const keptGlobals = "_VERSION assert getmetatable ipairs rawequal select type math string table"

func newVM() *vm {
	l := lua.NewState(lua.Options{
		SkipOpenLibs: true, CallStackSize: maxDepth, MinimizeStackMemory: true,
		RegistrySize: 256, RegistryGrowStep: 2048, RegistryMaxSize: maxStackValues,
	})
	v := &vm{root: l, globals: l.NewTable(), frozen: map[*lua.LTable]*lua.LTable{}, null: l.NewUserData()}
	for _, open := range []lua.LGFunction{lua.OpenBase, lua.OpenMath, lua.OpenString, lua.OpenTable} {
		l.Push(l.NewFunction(open))
		l.Call(0, 0)
	}
	for name := range strings.FieldsSeq(keptGlobals) {
		v.globals.RawSetString(name, l.GetGlobal(name))
	}
	l.SetFuncs(v.globals, v.baseFunctions())
	v.addRawReads()
	l.SetFuncs(v.globals, indexFunctions)
	setMetatable := l.GetGlobal("setmetatable").(*lua.LFunction).GFunction
	l.SetFuncs(v.globals, functions{
		"setmetatable": func(l *lua.LState) int { v.writable(l); setMetatable(l); return push(l, l.Get(1)) },
		"rawset": func(l *lua.LState) int {
			checkedSet(l, v.writable(l), l.CheckAny(2), l.CheckAny(3))
			return push(l, l.Get(1))
		},
	})
	v.globals.RawGetString("math").(*lua.LTable).ForEach(convertArguments)
	v.addLibrary("math", v.mathFunctions()).RawSetString("huge", lua.LNumber(math.Inf(1)))
	v.addLibrary("table", v.tableFunctions())
	v.addLibrary("bit", bitFunctions)
	v.addLibrary("struct", functions{"pack": v.structPack, "unpack": v.structUnpack, "size": structSize})
	v.addLibrary("cmsgpack", v.msgpackFunctions())
	json := v.addLibrary("cjson", v.jsonFunctions())
	json.RawSetString("null", v.null)
	json.RawSetString("new", v.missing("cjson.new"))
	redis := v.addLibrary("redis", v.redisFunctions())
	redis.RawSetString("acl_check_cmd", v.missing("redis.acl_check_cmd"))
	for name, value := range redisConstants {
		redis.RawSetString(name, value)
	}
	v.globals.RawSetString("server", v.globals.RawGetString("redis")) // its name in Valkey
	text := v.addLibrary("string", v.stringFunctions())
	text.RawSetString("__index", lua.LNil) // gopher-lua uses the library as the metatable of strings
	text.RawSetString("dump", v.missing("string.dump"))
	l.SetMetatable(lua.LString(""), l.SetFuncs(v.freeze(text).Metatable.(*lua.LTable), stringArithmetic))

	v.globals.Metatable = l.SetFuncs(l.NewTable(), functions{"__index": func(l *lua.LState) int {
		l.RaiseError("Script attempted to access nonexistent global variable '%s'", l.Get(2).String())
		return 0
	}})
	l.Env = v.freeze(v.globals)
	v.globals.RawSetString("_G", l.Env)
	return v
}

// addLibrary adds functions to a global table, and makes it read-only for scripts.
func (v *vm) addLibrary(name string, fs functions) *lua.LTable {
	t, ok := v.globals.RawGetString(name).(*lua.LTable)
	if !ok {
		t = v.root.NewTable()
	}
	v.globals.RawSetString(name, v.freeze(v.root.SetFuncs(t, fs)))
	return t
}

// freeze returns an empty table through which t can only be read. It poses as its own metatable.
func (v *vm) freeze(t *lua.LTable) *lua.LTable {
	view, meta := v.root.CreateTable(0, 0), v.root.CreateTable(0, 3)
	meta.RawSetString("__index", t)
	meta.RawSetString("__newindex", v.root.NewFunction(refuseChange))
	meta.RawSetString("__metatable", view)
	view.Metatable, v.frozen[view] = meta, t
	return view
}

// addRawReads adds the functions that read a table without its metatable. They look through the
// views that freeze returns, and never hand out the table behind one.
func (v *vm) addRawReads() {
	readable := func(l *lua.LState) *lua.LTable { t := l.CheckTable(1); return cmp.Or(v.frozen[t], t) }
	next := v.root.NewFunction(func(l *lua.LState) int {
		t := readable(l)
		key, value := rawNext(t, l.Get(2))
		for t == v.globals && strings.HasPrefix(key.String(), "(") {
			key, value = t.Next(key)
		}
		if key == lua.LNil {
			return push(l, key)
		}
		return push(l, key, value)
	})
	v.globals.RawSetString("next", next)
	v.root.SetFuncs(v.globals, functions{
		"pairs":  func(l *lua.LState) int { return push(l, next, l.CheckTable(1), lua.LNil) },
		"rawget": func(l *lua.LState) int { return push(l, rawGet(readable(l), l.CheckAny(2))) },
	})
}

func refuseChange(l *lua.LState) int {
	l.RaiseError("Attempt to modify a readonly table")
	return 0
}

// writable returns the first argument of a function that changes a table without its metatable.
func (v *vm) writable(l *lua.LState) *lua.LTable {
	t := l.CheckTable(1)
	if v.frozen[t] != nil {
		refuseChange(l)
	}
	return t
}
