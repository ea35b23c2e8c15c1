package script

import (
	"fmt"
	"math"
	"math/bits"

	lua "github.com/yuin/gopher-lua"
)

// bitFunctions work on 32 bits and return signed numbers.
var bitFunctions = functions{
	"tobit":   unary(func(a uint32) uint32 { return a }),
	"bnot":    unary(func(a uint32) uint32 { return ^a }),
	"bswap":   unary(bits.ReverseBytes32),
	"band":    fold(func(a, b uint32) uint32 { return a & b }),
	"bor":     fold(func(a, b uint32) uint32 { return a | b }),
	"bxor":    fold(func(a, b uint32) uint32 { return a ^ b }),
	"lshift":  shift(func(a uint32, n int) uint32 { return a << n }),
	"rshift":  shift(func(a uint32, n int) uint32 { return a >> n }),
	"arshift": shift(func(a uint32, n int) uint32 { return uint32(int32(a) >> n) }),
	"rol":     shift(bits.RotateLeft32),
	"ror":     shift(func(a uint32, n int) uint32 { return bits.RotateLeft32(a, -n) }),
	"tohex": func(l *lua.LState) int {
		format, n := "%08x", optionalInt(l, 2, 8)
		if n < 0 {
			format, n = "%08X", -n
		}
		return push(l, lua.LString(fmt.Sprintf(format, bitsArg(l, 1))[8-min(n, 8):]))
	},
}

func bitsArg(l *lua.LState, i int) uint32 { return uint32(int64(math.RoundToEven(numberArg(l, i)))) }

func pushBits(l *lua.LState, a uint32) int { return push(l, lua.LNumber(int32(a))) }

func unary(f func(uint32) uint32) lua.LGFunction {
	return func(l *lua.LState) int { return pushBits(l, f(bitsArg(l, 1))) }
}

func shift(f func(uint32, int) uint32) lua.LGFunction {
	return func(l *lua.LState) int { return pushBits(l, f(bitsArg(l, 1), int(bitsArg(l, 2)%32))) }
}

func fold(f func(a, b uint32) uint32) lua.LGFunction {
	return func(l *lua.LState) int {
		a := bitsArg(l, 1)
		for i := 2; i <= l.GetTop(); i++ {
			a = f(a, bitsArg(l, i))
		}
		return pushBits(l, a)
	}
}
