package script

import (
	"math"
	"math/rand/v2"

	lua "github.com/yuin/gopher-lua"
)

// stringArithmetic are metamethods of strings. gopher-lua itself would take "010" for 8.
var stringArithmetic = functions{
	"__add": arithmetic("__add", func(a, b float64) float64 { return a + b }),
	"__sub": arithmetic("__sub", func(a, b float64) float64 { return a - b }),
	"__mul": arithmetic("__mul", func(a, b float64) float64 { return a * b }),
	"__div": arithmetic("__div", func(a, b float64) float64 { return a / b }),
	"__mod": arithmetic("__mod", func(a, b float64) float64 { return a - math.Floor(a/b)*b }),
	"__pow": arithmetic("__pow", math.Pow),
	"__unm": func(l *lua.LState) int { return push(l, lua.LNumber(-numberArg(l, 1))) },
}

func arithmetic(name string, f func(a, b float64) float64) lua.LGFunction {
	return func(l *lua.LState) int {
		a, okA := asNumber(l.Get(1))
		if b, okB := asNumber(l.Get(2)); okA && okB {
			return push(l, lua.LNumber(f(float64(a), float64(b))))
		}
		method := l.GetMetaField(l.Get(2), name)
		if l.Get(2).Type() != lua.LTTable || method == lua.LNil {
			l.RaiseError("attempt to perform arithmetic on a %s and a %s value", l.Get(1).Type(), l.Get(2).Type())
		}
		l.Insert(method, 1)
		l.Call(2, 1)
		return 1
	}
}

// convertArguments does the same for a function of the library math.
func convertArguments(_, member lua.LValue) {
	if f, ok := member.(*lua.LFunction); ok {
		compute := f.GFunction
		f.GFunction = func(l *lua.LState) int {
			for i := 1; i <= l.GetTop(); i++ {
				if l.Get(i).Type() == lua.LTString {
					l.Replace(i, lua.LNumber(numberArg(l, i)))
				}
			}
			return compute(l)
		}
	}
}

func (v *vm) mathFunctions() functions {
	return functions{
		"randomseed": func(l *lua.LState) int {
			v.random = rand.New(rand.NewPCG(uint64(int64(numberArg(l, 1))), 0))
			return 0
		},
		"random": func(l *lua.LState) int {
			if v.random == nil {
				v.random = rand.New(rand.NewPCG(rand.Uint64(), 0))
			}
			if l.GetTop() == 0 {
				return push(l, lua.LNumber(v.random.Float64()))
			}
			low, high := 1, intArg(l, 1)
			if l.GetTop() > 1 {
				low, high = high, intArg(l, 2)
			}
			if low > high {
				l.ArgError(l.GetTop(), "interval is empty")
			}
			return push(l, lua.LNumber(low+v.random.IntN(high-low+1)))
		},
	}
}
