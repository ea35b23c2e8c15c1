package script

import (
	"math"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

type functions = map[string]lua.LGFunction

// keptGlobals are the globals of gopher-lua that scripts get. None reaches files, the process, or
// the environment of a function.
const keptGlobals = "_VERSION assert getmetatable ipairs next pairs rawequal rawget rawset select setmetatable type math string table"

func newVM() *vm {
	l := lua.NewState(lua.Options{
		SkipOpenLibs: true, CallStackSize: maxDepth, MinimizeStackMemory: true,
		RegistrySize: 256, RegistryGrowStep: 2048, RegistryMaxSize: maxStackValues,
	})
	v := &vm{root: l, globals: l.NewTable(), frozen: map[*lua.LTable]bool{}, null: l.NewUserData()}
	for _, open := range []lua.LGFunction{lua.OpenBase, lua.OpenMath, lua.OpenString, lua.OpenTable} {
		l.Push(l.NewFunction(open))
		l.Call(0, 0)
	}
	for name := range strings.FieldsSeq(keptGlobals) {
		v.globals.RawSetString(name, l.GetGlobal(name))
	}
	l.SetFuncs(v.globals, v.baseFunctions())
	for _, name := range []string{"rawset", "setmetatable"} {
		f := v.globals.RawGetString(name).(*lua.LFunction)
		change := f.GFunction
		f.GFunction = func(l *lua.LState) int { v.writable(l); change(l); l.SetTop(1); return 1 }
	}
	v.globals.RawGetString("math").(*lua.LTable).ForEach(convertArguments)
	v.addLibrary("math", v.mathFunctions()).RawSetString("huge", lua.LNumber(math.Inf(1)))
	v.addLibrary("table", v.tableFunctions())
	v.addLibrary("bit", bitFunctions)
	v.addLibrary("struct", functions{"pack": v.structPack, "unpack": v.structUnpack, "size": structSize})
	v.addLibrary("cmsgpack", v.msgpackFunctions())
	v.addLibrary("cjson", v.jsonFunctions()).RawSetString("null", v.null)
	redis := v.addLibrary("redis", v.redisFunctions())
	for name, value := range redisConstants {
		redis.RawSetString(name, value)
	}
	text := v.addLibrary("string", v.stringFunctions())
	text.RawSetString("__index", lua.LNil) // gopher-lua uses the library as the metatable of strings
	text.RawSetString("dump", lua.LNil)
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
	view.Metatable, v.frozen[view] = meta, true
	return view
}

func refuseChange(l *lua.LState) int {
	l.RaiseError("Attempt to modify a readonly table")
	return 0
}

// writable returns the first argument of a function that changes a table without its metatable.
func (v *vm) writable(l *lua.LState) *lua.LTable {
	t := l.CheckTable(1)
	if v.frozen[t] {
		refuseChange(l)
	}
	return t
}
