package script

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"regexp"

	lua "github.com/yuin/gopher-lua"

	"github.com/anodekv/anode/redis/internal/resp"
)

// Call is what one run of a script gets.
type Call struct {
	// Keys and Args become KEYS and ARGV.
	Keys, Args [][]byte
	// Command runs a command and appends one reply. It may keep args. If it returns an error, the
	// script ends and cannot catch that.
	Command func(args [][]byte, w *resp.Writer) error
	// Check, if it is set, is called between instructions while a script runs for long. Its error
	// ends the script like that of a command.
	Check func() error
	// Log receives the messages of redis.log.
	Log *slog.Logger
	// Limits bound the run.
	Limits Limits
}

// vm is an interpreter with its libraries. Scripts can change nothing in it but run, so it serves
// one script after the other.
type vm struct {
	// threads has a Lua stack for the script, and one for each level of pcall. root makes them.
	root    *lua.LState
	threads [maxProtectedCalls + 1]*lua.LState
	globals *lua.LTable
	// frozen has the read-only tables that scripts see, each with the table that it shows.
	frozen map[*lua.LTable]*lua.LTable
	null   *lua.LUserData // cjson.null
	guard  guard
	reply  resp.Writer // of the latest command; its version is that of redis.setresp
	run
}

// run is the state of one run.
type run struct {
	Call
	depth  int // the number of threads in use
	logged int
	random *rand.Rand // nil until it is needed
	json   jsonOptions
}

// Run runs a script and appends one reply. As in Redis, an error of the script is a reply, and the
// commands before it count. Run returns an error instead of a reply if a command has, if the
// context ends, or with [ErrLimit]. The effects of the commands must be discarded then.
func (s *Script) Run(ctx context.Context, call Call, w *resp.Writer) error {
	v := getVM()
	v.run = run{Call: call, json: defaultJSON}
	v.guard.start(ctx, call.Limits, call.Check)
	v.globals.RawSetString("KEYS", v.strings(call.Keys))
	v.globals.RawSetString("ARGV", v.strings(call.Args))

	before, l := len(w.Buf), v.enter()
	l.Push(l.NewFunctionFromProto(s.proto))
	if err := l.PCall(0, 1, nil); err != nil {
		v.caught(err)
		w.Error(fmt.Sprintf("%s script: %s, on @%s.", errorText(thrown(err)), s.SHA, lineOf(err)))
		v.threads[0] = nil // an error can leave upvalues open
	} else {
		v.writeReply(w, l.Get(-1), before+maxReplyBytes, 0)
		l.SetTop(0)
	}
	if err := v.guard.stop(); err != nil {
		w.Buf = w.Buf[:before]
		return err
	}
	putVM(v)
	return nil
}

// enter returns the next thread.
func (v *vm) enter() *lua.LState {
	if v.threads[v.depth] == nil {
		v.threads[v.depth], _ = v.root.NewThread()
		v.threads[v.depth].SetContext(&v.guard)
	}
	v.depth++
	return v.threads[v.depth-1]
}

func (v *vm) strings(list [][]byte) *lua.LTable {
	t := v.root.CreateTable(len(list), 0)
	for _, b := range list {
		t.Append(lua.LString(b))
	}
	return t
}

var firstLine = regexp.MustCompile(chunkName + `:\d+`)

// lineOf returns where an error was raised.
func lineOf(err error) string {
	if e, ok := errors.AsType[*lua.ApiError](err); ok {
		return cmp.Or(firstLine.FindString(e.StackTrace), chunkName)
	}
	return chunkName
}

// thrown returns the Lua value of an error.
func thrown(err error) lua.LValue {
	if e, ok := errors.AsType[*lua.ApiError](err); ok {
		return e.Object
	}
	return lua.LString(err.Error())
}

// errorField returns the text in a table such as those of redis.error_reply.
func errorField(value lua.LValue) (text lua.LString, ok bool) {
	if t, isTable := value.(*lua.LTable); isTable {
		text, ok = t.RawGetString("err").(lua.LString)
	}
	return text, ok
}

func errorText(value lua.LValue) string {
	if text, ok := errorField(value); ok {
		return string(text)
	}
	return "ERR " + value.String()
}
