package script

import (
	"sync"

	lua "github.com/yuin/gopher-lua"

	"github.com/anodekv/anode/redis/internal/resp"
)

// vms has idle interpreters. A new one costs far more than a short script; see BenchmarkNewVM.
var vms = sync.Pool{New: func() any { return newVM() }}

// keptReplyBytes bounds the buffer of an idle interpreter.
const keptReplyBytes = 64 << 10

func getVM() *vm { return vms.Get().(*vm) }

func putVM(v *vm) {
	if cap(v.reply.Buf) > keptReplyBytes {
		v.reply.Buf = nil
	}
	v.run, v.reply = run{}, resp.Writer{Buf: v.reply.Buf[:0]}
	v.globals.RawSetString("KEYS", lua.LFalse)
	v.globals.RawSetString("ARGV", lua.LFalse)
	vms.Put(v)
}
