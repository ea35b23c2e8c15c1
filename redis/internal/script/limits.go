package script

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"runtime/metrics"
	"sync/atomic"
	"time"

	lua "github.com/yuin/gopher-lua"
)

const (
	// maxStringBytes bounds a string, and the arguments of a command together.
	maxStringBytes = 16 << 20
	// maxReplyBytes bounds the reply of a script.
	maxReplyBytes = 64 << 20
	// maxStackValues bounds the values on a Lua stack, and so the results of unpack.
	maxStackValues = 1 << 16
	// maxProtectedCalls bounds the levels of pcall.
	maxProtectedCalls = 32
	// checkEvery is how often time and memory are checked. Most scripts end before the first check.
	checkEvery = 5 * time.Millisecond
)

// ErrLimit means that a script was stopped at a limit that Redis lacks, such as time or memory.
var ErrLimit = errors.New("the script was stopped")

// Limits bound one run of a script.
type Limits struct {
	// Time includes the time of its commands.
	Time time.Duration
	// HeapBytes is by how much the live heap of the process may grow. Go does not count memory by
	// goroutine, and knows the live heap only after a collection. So this bound is approximate.
	HeapBytes uint64
}

// guard stops a script. It is the context of the interpreter, which calls Done before each
// instruction. Only the goroutine of the script uses it, except that the timer sets due.
type guard struct {
	context.Context
	limits Limits
	check  func() error // see [Call]
	began  time.Time
	heap   uint64 // the least live heap at any check
	err    error  // once it is set, each further instruction fails
	timer  *time.Timer
	due    atomic.Bool
}

var closed = func() chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

func (g *guard) start(ctx context.Context, limits Limits, check func() error) {
	g.Context, g.limits, g.began, g.heap, g.err = ctx, limits, time.Now(), ^uint64(0), nil
	g.check = check
	if g.timer == nil {
		g.timer = time.AfterFunc(checkEvery, func() { g.due.Store(true) })
	}
	g.timer.Reset(checkEvery)
}

func (g *guard) stop() error {
	g.timer.Stop()
	g.Context, g.check = nil, nil
	return g.err
}

func (g *guard) Done() <-chan struct{} {
	if g.Err() != nil {
		return closed
	}
	return nil
}

func (g *guard) Err() error {
	if g.due.Load() && g.err == nil {
		g.err = g.measure()
	}
	return g.err
}

func (g *guard) measure() error {
	g.due.Store(false)
	g.timer.Reset(checkEvery)
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(sample)
	heap := sample[0].Value.Uint64()
	switch g.heap = min(g.heap, heap); {
	case time.Since(g.began) > g.limits.Time:
		return fmt.Errorf("%w: it ran for more than %v", ErrLimit, g.limits.Time)
	case heap-g.heap > g.limits.HeapBytes:
		return fmt.Errorf("%w: memory grew by more than %d MiB while it ran", ErrLimit, g.limits.HeapBytes>>20)
	}
	if err := g.Context.Err(); err != nil || g.check == nil {
		return err
	}
	return g.check()
}

// check ends the script if it must stop, or if it is about to make a string of too many bytes. Each
// loop of a library function that can take long calls it.
func (v *vm) check(l *lua.LState, bytes int) {
	if bytes > maxStringBytes {
		v.guard.err = fmt.Errorf("%w: it needs a string or a command of more than %d MiB", ErrLimit, maxStringBytes>>20)
	}
	if err := v.guard.Err(); err != nil {
		l.RaiseError("%v", err)
	}
}

// exceed stops the script at its next instruction.
func (v *vm) exceed(why string) {
	if v.guard.err == nil {
		v.guard.err = fmt.Errorf("%w: %s", ErrLimit, why)
	}
}

// beyondLimits matches the errors of the interpreter that Redis raises much later, or never.
var beyondLimits = regexp.MustCompile(`(callstack|: stack|registry) overflow$|levels of pcall$|pattern too complex$|` +
	`nonexistent global variable '(coroutine|load|getfenv|setfenv|collectgarbage|gcinfo)'$`)

// caught is called with each error that ends a script or a pcall.
func (v *vm) caught(err error) {
	const longest = 200
	if text, _ := thrown(err).(lua.LString); len(text) < longest && beyondLimits.MatchString(string(text)) {
		v.exceed(string(text))
	}
}

// missing stands in for a function of Redis's libraries.
func (v *vm) missing(name string) *lua.LFunction {
	return v.root.NewFunction(func(*lua.LState) int { v.exceed("anode has no " + name); return 0 })
}
