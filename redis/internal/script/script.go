// Package script runs the Lua scripts of EVAL, with the libraries and conversions of Redis 7.0. It
// knows nothing about transactions: the caller runs the commands that a script calls.
//
// The interpreter is gopher-lua. Where its library differs from Lua 5.1, or can take unbounded time
// or memory in one call, this package has its own functions.
package script

import (
	"crypto/sha1"
	"encoding/hex"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
	"github.com/yuin/gopher-lua/parse"
)

const (
	// maxSourceBytes bounds a script.
	maxSourceBytes = 256 << 10
	// Scripts of more than smallSource bytes take turns at the compiler, and wait for at most
	// turnWait.
	smallSource = 4 << 10
	turnWait    = 5 * time.Second
	// maxDepth bounds everything that is handled by recursion: syntax, replies, JSON, patterns.
	maxDepth = 1000
	// chunkName is the name of a script in error messages.
	chunkName = "user_script"
)

// Script is a compiled script. It is safe for concurrent use.
type Script struct {
	// SHA is the SHA-1 of the source, in lower-case hexadecimal.
	SHA string
	// ReadOnly is set by the flag no-writes in the first line.
	ReadOnly bool
	// Bytes is about how much memory the script takes.
	Bytes int
	// Evaluated is set by the server at the first EVAL of the script.
	Evaluated atomic.Bool

	proto *lua.FunctionProto
}

func digest(source []byte) string {
	sum := sha1.Sum(source)
	return hex.EncodeToString(sum[:])
}

func newScript(sha, source string) (s *Script, err error) {
	s = &Script{SHA: sha, Bytes: len(source)}
	if strings.HasPrefix(source, "#!") {
		line, _, ok := strings.Cut(source, "\n")
		if !ok {
			return nil, errors.New("ERR Invalid script shebang")
		}
		if err := s.readShebang(strings.Fields(line)); err != nil {
			return nil, err
		}
		source = source[len(line):]
	}
	if s.proto, err = compile(source); err != nil {
		text := "ERR Error compiling script (new function): " + strings.TrimSpace(err.Error())
		if isMistake(err) {
			return nil, errors.New(text)
		}
		return nil, tooLargeError(text)
	}
	if s.Bytes += shrink(s.proto); s.Bytes > maxCachedBytes {
		return nil, tooLargeError(fmt.Sprintf("ERR the compiled script takes more than %d MiB", maxCachedBytes>>20))
	}
	return s, nil
}

// tooLargeError is the reply to a script that Redis may accept. It is an [ErrLimit].
type tooLargeError string

func (e tooLargeError) Error() string { return string(e) }

func (tooLargeError) Unwrap() error { return ErrLimit }

// isMistake reports whether an error of the compiler is one that Redis has, too.
func isMistake(err error) bool {
	return errors.As(err, new(*parse.Error)) || errors.As(err, new(*lua.CompileError))
}

// shrink frees the spare capacity that the compiler leaves, about 16 KiB for each function. It
// estimates the bytes that remain, without the texts of the source.
func shrink(p *lua.FunctionProto) int {
	const perFunction, perInstruction, perEntry = 1024, 12, 48
	p.Code, p.DbgSourcePositions = slices.Clone(p.Code), slices.Clone(p.DbgSourcePositions)
	p.Constants, p.FunctionPrototypes = slices.Clone(p.Constants), slices.Clone(p.FunctionPrototypes)
	p.DbgLocals, p.DbgCalls, p.DbgUpvalues = slices.Clone(p.DbgLocals), slices.Clone(p.DbgCalls), slices.Clone(p.DbgUpvalues)
	entries := len(p.Constants) + len(p.DbgLocals) + len(p.DbgCalls) + len(p.DbgUpvalues)
	bytes := perFunction + perInstruction*len(p.Code) + perEntry*entries
	for _, inner := range p.FunctionPrototypes {
		bytes += shrink(inner)
	}
	return bytes
}

func (s *Script) readShebang(words []string) error {
	if words[0] != "#!lua" {
		return fmt.Errorf("ERR Unexpected engine in script shebang: %s", words[0])
	}
	for _, word := range words[1:] {
		flags, ok := strings.CutPrefix(word, "flags=")
		if !ok {
			return fmt.Errorf("ERR Unknown lua shebang option: %s", word)
		}
		for flag := range strings.SplitSeq(flags, ",") {
			switch flag {
			case "no-writes":
				s.ReadOnly = true
			case "", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys":
			default:
				return fmt.Errorf("ERR Unexpected flag in script shebang: %s", flag)
			}
		}
	}
	return nil
}

// compiling has an element for each large script that is being compiled. So their memory does not
// grow with the number of clients.
var compiling = make(chan struct{}, 2)

func compile(source string) (proto *lua.FunctionProto, err error) {
	if len(source) > maxSourceBytes {
		return nil, fmt.Errorf("the script has more than %d KiB", maxSourceBytes>>10)
	}
	if len(source) > smallSource {
		select {
		case compiling <- struct{}{}:
			defer func() { <-compiling }()
		case <-time.After(turnWait):
			return nil, errors.New("the server is busy compiling other scripts: try again")
		}
	}
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%s: %v", chunkName, p)
		}
	}()
	checkNesting(source)
	chunk, err := parse.Parse(strings.NewReader(source), chunkName)
	if err != nil {
		return nil, err
	}
	new(rewriter).walk(reflect.ValueOf(&ast.FunctionExpr{ParList: &ast.ParList{}, Stmts: chunk}), 0)
	return lua.Compile(chunk, chunkName)
}
