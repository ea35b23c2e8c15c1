package script

import (
	"bytes"
	"fmt"
	"math"
	"strconv"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/anodekv/anode/redis/internal/resp"
)

// readReply converts the reply of a command. A resp.Writer has written it, so it is well formed.
func (v *vm) readReply(b []byte) (value lua.LValue, rest []byte) {
	end := bytes.IndexByte(b, '\r')
	line, rest := b[1:end], b[end+2:]
	switch b[0] {
	case '+':
		return v.tagged("ok", lua.LString(line)), rest
	case '-':
		return v.tagged("err", lua.LString(line)), rest
	case '_':
		return lua.LNil, rest
	}
	number, _ := strconv.ParseFloat(string(line), 64)
	n := int(number)
	switch {
	case b[0] == ':':
		return lua.LNumber(number), rest
	case b[0] == ',':
		return v.tagged("double", lua.LNumber(number)), rest
	case n < 0:
		return lua.LFalse, rest
	case b[0] == '$':
		return lua.LString(rest[:n]), rest[n+2:]
	case b[0] == '=':
		t := v.tagged("format", lua.LString(rest[:3]))
		t.RawSetString("string", lua.LString(rest[4:n]))
		return v.tagged("verbatim_string", t), rest[n+2:]
	case b[0] == '*':
		t := v.root.CreateTable(n, 0)
		for i := range n {
			value, rest = v.readReply(rest)
			t.RawSetInt(i+1, value)
		}
		return t, rest
	}
	t, tag := v.root.CreateTable(0, n), "set"
	if b[0] == '%' {
		tag = "map"
	}
	for range n {
		var key lua.LValue
		key, rest = v.readReply(rest)
		if value = lua.LTrue; tag == "map" {
			value, rest = v.readReply(rest)
		}
		rawSet(t, key, value)
	}
	return v.tagged(tag, t), rest
}

// writeReply converts the result of a script. It ignores metatables, so it runs no Lua code. It
// stops the script if the buffer grows beyond limit.
func (v *vm) writeReply(w *resp.Writer, value lua.LValue, limit, depth int) {
	if v.guard.err == nil && len(w.Buf) > limit {
		v.guard.err = fmt.Errorf("%w: its reply has more than %d MiB", ErrLimit, maxReplyBytes>>20)
	}
	if v.guard.Err() != nil {
		return
	}
	switch value := value.(type) {
	case lua.LString:
		w.BulkString(string(value))
	case lua.LNumber:
		if !(math.Abs(float64(value)) < 1<<63) { // the same on all processors
			value = math.MinInt64
		}
		w.Int(int64(value))
	case lua.LBool:
		switch {
		case v.reply.RESP3 && w.RESP3:
			w.Buf = append(w.Buf, '#', value.String()[0], '\r', '\n')
		case v.reply.RESP3 || bool(value):
			w.Bit(bool(value))
		default:
			w.Null()
		}
	case *lua.LTable:
		if depth == maxDepth {
			w.Error("ERR reached lua stack limit")
		} else if !writeTagged(w, value) {
			v.writeAggregate(w, value, limit, depth+1)
		}
	default:
		w.Null()
	}
}

var oneLine = strings.NewReplacer("\r", " ", "\n", " ")

// writeTagged writes a table that stands for a single value, and reports whether it is one.
func writeTagged(w *resp.Writer, t *lua.LTable) bool {
	if text, ok := errorField(t); ok {
		w.Error(string(text))
	} else if text, ok := t.RawGetString("ok").(lua.LString); ok {
		w.Status(string(text))
	} else if n, ok := t.RawGetString("double").(lua.LNumber); ok {
		w.Double(float64(n))
	} else if text, ok := t.RawGetString("big_number").(lua.LString); ok {
		if digits := oneLine.Replace(string(text)); w.RESP3 {
			w.Buf = fmt.Appendf(w.Buf, "(%s\r\n", digits)
		} else {
			w.BulkString(digits)
		}
	} else if verbatim, ok := t.RawGetString("verbatim_string").(*lua.LTable); ok {
		format, _ := asString(verbatim.RawGetString("format"))
		if text, _ := asString(verbatim.RawGetString("string")); w.RESP3 {
			w.Buf = fmt.Appendf(w.Buf, "=%d\r\n%s:%s\r\n", len(text)+4, (format + "   ")[:3], text)
		} else {
			w.BulkString(text)
		}
	} else {
		return false
	}
	return true
}

// writeAggregate writes a map, a set, or an array up to its first nil.
func (v *vm) writeAggregate(w *resp.Writer, t *lua.LTable, limit, depth int) {
	write := func(value lua.LValue) bool {
		v.writeReply(w, value, limit, depth)
		return v.guard.err == nil
	}
	if m, ok := t.RawGetString("map").(*lua.LTable); ok {
		n, _ := shape(m)
		w.Map(n)
		entries(m)(func(key, value lua.LValue) bool { return write(key) && write(value) })
		return
	}
	if set, ok := t.RawGetString("set").(*lua.LTable); ok {
		n, _ := shape(set)
		w.Set(n)
		entries(set)(func(key, _ lua.LValue) bool { return write(key) })
		return
	}
	n := 0
	for t.RawGetInt(n+1) != lua.LNil {
		n++
	}
	w.Array(n)
	for i := range n {
		if !write(t.RawGetInt(i + 1)) {
			return
		}
	}
}
