package script

import (
	"errors"
	"log/slog"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

const (
	// exactDigits is the precision of numbers in the arguments of commands.
	exactDigits = 17
	// maxLogLines bounds the messages of one run, and maxLogBytes each of them.
	maxLogLines  = 100
	maxLogBytes  = 1024
	replicateAll = 3
)

var errCommandPanicked = errors.New("internal error in a command of a script")

var redisConstants = map[string]lua.LValue{
	"LOG_DEBUG": lua.LNumber(0), "LOG_VERBOSE": lua.LNumber(1), "LOG_NOTICE": lua.LNumber(2), "LOG_WARNING": lua.LNumber(3),
	"REPL_NONE": lua.LNumber(0), "REPL_AOF": lua.LNumber(1), "REPL_SLAVE": lua.LNumber(2), "REPL_REPLICA": lua.LNumber(2),
	"REPL_ALL": lua.LNumber(replicateAll), "REDIS_VERSION": lua.LString("7.0.0"), "REDIS_VERSION_NUM": lua.LNumber(0x070000),
}

func (v *vm) redisFunctions() functions {
	return functions{
		"log":   v.log,
		"pcall": func(l *lua.LState) int { return push(l, v.command(l)) },
		"call": func(l *lua.LState) int {
			reply := v.command(l)
			if _, failed := errorField(reply); failed {
				l.Error(reply, 0)
			}
			return push(l, reply)
		},
		"status_reply": func(l *lua.LState) int { return push(l, v.tagged("ok", lua.LString(stringArg(l, 1)))) },
		"error_reply": func(l *lua.LState) int {
			text := strings.Trim(strings.TrimPrefix(stringArg(l, 1), "-"), "\r\n")
			if !strings.Contains(text, " ") { // it has no code
				text = "ERR " + text
			}
			return push(l, v.tagged("err", lua.LString(text)))
		},
		"sha1hex": func(l *lua.LState) int {
			v.require(l, l.GetTop() == 1, "wrong number of arguments")
			s, _ := asString(l.Get(1))
			return push(l, lua.LString(digest([]byte(s))))
		},
		"setresp": func(l *lua.LState) int {
			version := intArg(l, 1)
			v.require(l, version == 2 || version == 3, "RESP version must be 2 or 3.")
			v.reply.RESP3 = version == 3
			return 0
		},
		// All effects of a script are replicated, whatever it asks for.
		"replicate_commands": func(l *lua.LState) int { return push(l, lua.LTrue) },
		"set_repl": func(l *lua.LState) int {
			v.require(l, intArg(l, 1)&^replicateAll == 0, "Invalid replication flags.")
			return 0
		},
	}
}

// tagged returns a table with one field.
func (v *vm) tagged(name string, value lua.LValue) *lua.LTable {
	t := v.root.CreateTable(0, 1)
	t.RawSetString(name, value)
	return t
}

func (v *vm) require(l *lua.LState, ok bool, text string) {
	if !ok {
		l.Error(v.tagged("err", lua.LString("ERR "+text)), 0)
	}
}

// command runs the command on the stack and returns its reply.
func (v *vm) command(l *lua.LState) lua.LValue {
	args, size := make([][]byte, l.GetTop()), 0
	if len(args) == 0 {
		return v.tagged("err", lua.LString("ERR Please specify at least one argument for this redis lib call"))
	}
	for i := range args {
		switch arg := l.Get(i + 1).(type) {
		case lua.LString:
			args[i] = []byte(arg)
		case lua.LNumber:
			args[i] = []byte(formatNumber(arg, exactDigits))
		default:
			return v.tagged("err", lua.LString("ERR Lua redis lib command arguments must be strings or integers"))
		}
		size += len(args[i])
		v.check(l, size)
	}
	// The interpreter turns a panic into a Lua error, after which half a command would commit.
	v.reply.Buf, v.guard.err = v.reply.Buf[:0], errCommandPanicked
	v.guard.err = v.Command(args, &v.reply)
	v.check(l, 0)
	reply, _ := v.readReply(v.reply.Buf)
	return reply
}

func (v *vm) log(l *lua.LState) int {
	levels := []slog.Level{slog.LevelDebug, slog.LevelDebug, slog.LevelInfo, slog.LevelWarn}
	v.require(l, l.GetTop() >= 2, "redis.log() requires two arguments or more.")
	level := intArg(l, 1)
	v.require(l, level >= 0 && level < len(levels), "Invalid debug level.")
	if !v.Log.Enabled(v.guard.Context, levels[level]) || v.logged == maxLogLines {
		return 0
	}
	text := ""
	for i := 2; i <= l.GetTop() && len(text) < maxLogBytes; i++ {
		s, _ := asString(l.Get(i))
		text += " " + s[:min(len(s), maxLogBytes-len(text))]
	}
	v.logged++
	v.Log.Log(v.guard.Context, levels[level], "message of a script", "text", text[1:])
	return 0
}
