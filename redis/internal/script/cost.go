package script

import (
	"strings"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
	"github.com/yuin/gopher-lua/parse"
)

// The parser and the compiler of gopher-lua cannot be interrupted. So a script is refused before
// they see it if it would cost too much.
const (
	// maxFunctions bounds the memory of the compiler, which takes over 20 KiB for each function.
	maxFunctions = 2000
	// maxSteps bounds its time. A step is about one comparison, and takes a few nanoseconds.
	maxSteps = 200_000_000
	// levelSteps is the cost of searching the blocks and hidden variables of one level of syntax.
	levelSteps = 8
	// foldSteps is the cost of one attempt to compute an operator.
	foldSteps = 64
	// maxLocals is how many variables the compiler allows in a function.
	maxLocals = 200

	tooDeep = "chunk has too many syntax levels"
)

// checkNesting panics if the stack of the parser, with 256 bytes for each entry, would get deep.
// It leaves other mistakes to the parser.
func checkNesting(source string) {
	scanner, lexer := parse.NewScanner(strings.NewReader(source), chunkName), new(parse.Lexer)
	depth, opened := 0, []int{0} // the depth inside each open bracket or block
	for token, err := scanner.Scan(lexer); err == nil && token.Type != parse.EOF; token, err = scanner.Scan(lexer) {
		switch last := len(opened) - 1; token.Type {
		case '(', '[', '{', parse.TDo, parse.TIf, parse.TFunction, parse.TRepeat:
			depth++
			opened = append(opened, depth)
		case ')', ']', '}', parse.TEnd, parse.TUntil:
			depth, opened = max(opened[last]-1, 0), opened[:max(last, 1)]
		case '-', '#', '^', parse.TNot, parse.T2Comma: // these wait for their right side
			depth++
		case ',', '=', parse.TThen:
			depth = opened[last]
		}
		if depth > 2*maxDepth {
			panic(tooDeep)
		}
	}
}

// cost is an upper estimate of the compiler's work for the nodes of a tree. It counts the searches
// that grow with the script. All other work is in proportion to its size.
type cost struct {
	steps, functions int64
	scope
}

// scope is what the compiler searches at one place of a script.
type scope struct {
	locals, enclosing int64 // variables and functions
	constants         *constants
}

// constants are those of one function. The compiler searches all of them for each use of one.
type constants struct {
	known          map[string]bool
	computed, uses int64
}

func (c *cost) spend(steps int64) {
	if c.steps += steps; c.steps > maxSteps {
		panic("the script is too complex to compile: it has too many constants in one function, or is nested too deeply; pass data in ARGV")
	}
}

func (c *cost) addFunction() {
	if c.functions++; c.functions > maxFunctions {
		panic("the script has too many functions")
	}
}

// enter counts a node, before those below it.
func (c *cost) enter(node any, depth int64) {
	switch n := node.(type) {
	case *ast.FunctionExpr:
		c.addFunction()
		c.enclosing++
		c.locals += int64(len(n.ParList.Names))
		c.constants = &constants{known: map[string]bool{}}
	case *ast.LocalAssignStmt:
		c.locals += int64(len(n.Names))
	case *ast.GenericForStmt:
		c.locals += int64(len(n.Names))
	case *ast.RepeatStmt: // its condition comes first in the tree, and sees the variables of the body
		c.locals += maxLocals
	case *ast.IdentExpr: // each function between its use and its declaration searches for it
		c.spend((levelSteps*depth + c.locals) * c.enclosing)
		c.use("'" + n.Value)
	case *ast.AttrGetExpr:
		c.index(n.Key, depth)
	case *ast.Field:
		c.index(n.Key, depth)
	case *ast.BreakStmt:
		c.spend(levelSteps * depth)
	case *ast.StringExpr:
		c.use("'" + n.Value)
	case *ast.FuncCallExpr:
		c.use("'" + n.Method)
	case *ast.FuncName:
		c.use("'" + n.Method)
	case *ast.NumberExpr: // each operator above it parses it
		c.spend(int64(len(n.Value)) * depth)
		if _, valid := asNumber(lua.LString(n.Value)); !valid {
			c.compute(1) // NaN equals no constant
		}
		c.use(n.Value)
	case *ast.TableExpr:
		if isLong(n) { // it gets keys
			c.compute(int64(len(n.Fields)))
		}
	case *ast.ArithmeticOpExpr:
		if c.spend(foldSteps * depth); mayBeConstant(n.Lhs) && mayBeConstant(n.Rhs) {
			c.compute(1)
		}
	case *ast.UnaryMinusOpExpr:
		if c.spend(foldSteps * depth); mayBeConstant(n.Expr) {
			c.compute(1)
		}
	case *ast.StringConcatOpExpr: // the rewriter copies the operands on its right
		c.spend(depth * (foldSteps + levelSteps*c.enclosing))
		c.use(concatName)
	}
}

// index counts the call that the rewriter adds for a key.
func (c *cost) index(key ast.Expr, depth int64) {
	if mayBeSparse(key) {
		c.spend((levelSteps*depth + c.locals) * c.enclosing)
		c.use(getName)
	}
}

// leave returns to the scope from before a node.
func (c *cost) leave(node any, before scope) {
	if _, declares := node.(*ast.LocalAssignStmt); !declares {
		c.scope = before
	}
}

func mayBeConstant(e ast.Expr) bool {
	return is[*ast.NumberExpr](e) || is[*ast.ArithmeticOpExpr](e) || is[*ast.UnaryMinusOpExpr](e)
}

// use counts the use of a constant.
func (c *cost) use(text string) {
	if k := c.constants; k.known[text] {
		k.uses++
		c.spend(k.computed + int64(len(k.known)))
	} else {
		c.grow(1)
		k.known[text] = true
	}
}

// compute counts the uses of n constants that the source does not show.
func (c *cost) compute(n int64) {
	c.grow(n)
	c.constants.computed += n
}

// grow counts the first uses of n constants. The compiler has another order than the tree, so they
// also count for the earlier uses.
func (c *cost) grow(n int64) {
	k := c.constants
	k.uses += n
	c.spend(n * (k.uses + k.computed + int64(len(k.known))))
}
