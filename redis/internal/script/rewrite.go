package script

import (
	"reflect"
	"strconv"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
)

// Global functions that rewritten scripts call. Like the names of temporary variables, these are no
// identifiers, so scripts cannot hide them.
const (
	concatName, numberName               = "(concat)", "(number)"
	getName, setName, keyName, tableName = "(get)", "(set)", "(key)", "(table)"
)

// rewriter replaces the parts of a syntax tree that gopher-lua 1.1.2 would compile to something
// else than Lua 5.1 does. The server's testdata/scripts.lua has an example of each.
type rewriter struct {
	cost cost
}

// walk rewrites a tree from the leaves up. It panics if the script cannot be compiled.
func (r *rewriter) walk(v reflect.Value, depth int) {
	switch v.Kind() {
	case reflect.Interface:
		if depth == maxDepth {
			panic(tooDeep)
		}
		if before := r.cost.functions; !v.IsNil() {
			r.walk(v.Elem(), depth+1)
			hasFunctions := r.cost.functions > before
			if hasFunctions && isLoop(v.Interface()) {
				r.cost.addFunction() // see rewriteLoop
			}
			v.Set(reflect.ValueOf(replace(v.Interface(), hasFunctions)))
		}
	case reflect.Pointer:
		if before := r.cost.scope; !v.IsNil() {
			r.cost.enter(v.Interface(), int64(depth))
			r.walk(v.Elem(), depth)
			r.cost.leave(v.Interface(), before)
		}
	case reflect.Slice:
		for i := range v.Len() {
			r.walk(v.Index(i), depth)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			r.walk(v.Field(i), depth)
		}
	}
}

func replace(node any, hasFunctions bool) any {
	switch n := node.(type) {
	case *ast.StringConcatOpExpr:
		return concatCall(n)
	case *ast.AssignStmt:
		return assignment(n)
	case *ast.TableExpr:
		return rewriteTable(n)
	case *ast.AttrGetExpr:
		if mayBeSparse(n.Key) {
			return callOf(n, getName, n.Object, single(n.Key))
		}
	case *ast.NumberExpr: // 0010 is not octal
		if value, ok := asNumber(lua.LString(n.Value)); ok {
			n.Value = formatNumber(value, exactDigits)
		}
	case *ast.LocalAssignStmt:
		// "local f = function" is taken for "local function f", which alone has a last line.
		if len(n.Exprs) == 1 && n.LastLine() == 0 && is[*ast.FunctionExpr](n.Exprs[0]) {
			n.Exprs = append(n.Exprs, at(n, &ast.NilExpr{}))
		}
	case *ast.NumberForStmt: // the bounds may be strings, such as ARGV[1]
		for _, e := range []*ast.Expr{&n.Init, &n.Limit, &n.Step} {
			if *e != nil && !is[*ast.NumberExpr](*e) {
				*e = callOf(n, numberName, single(*e))
			}
		}
		return rewriteLoop(n, &n.Stmts, hasFunctions)
	case *ast.GenericForStmt: // "in next, t" would begin with what is left in a register
		for len(n.Exprs) < 3 && !isMultiple(n.Exprs[len(n.Exprs)-1]) {
			n.Exprs = append(n.Exprs, at(n, &ast.NilExpr{}))
		}
		return rewriteLoop(n, &n.Stmts, hasFunctions)
	case *ast.WhileStmt: // the condition moves into the body, because it may begin with a jump
		test := at(n, &ast.IfStmt{Condition: n.Condition, Then: n.Stmts, Else: []ast.Stmt{at(n, &ast.BreakStmt{})}})
		n.Condition, n.Stmts = at(n, &ast.TrueExpr{}), []ast.Stmt{test}
		return rewriteLoop(n, &n.Stmts, hasFunctions)
	case *ast.RepeatStmt:
		return rewriteLoop(n, &n.Stmts, hasFunctions)
	case *ast.GotoStmt, *ast.LabelStmt:
		panic("Lua 5.1 has no goto")
	}
	return node
}

func isLoop(node any) bool {
	switch node.(type) {
	case *ast.NumberForStmt, *ast.GenericForStmt, *ast.WhileStmt, *ast.RepeatStmt:
		return true
	}
	return false
}

// mayBeSparse reports whether a key can be an integer, see [sparseKey].
func mayBeSparse(key ast.Expr) bool { return key != nil && !is[*ast.StringExpr](key) }

func isLong(t *ast.TableExpr) bool { return len(t.Fields) > lua.FieldsPerFlush }

func is[T ast.Expr](e ast.Expr) bool {
	_, ok := e.(T)
	return ok
}

// at gives a new node the lines of an old one.
func at[T ast.PositionHolder](old ast.PositionHolder, node T) T {
	node.SetLine(old.Line())
	node.SetLastLine(old.LastLine())
	return node
}

// parentheses returns the flag that limits an expression to one value, or nil if it has only one.
func parentheses(e ast.Expr) *bool {
	switch e := e.(type) {
	case *ast.FuncCallExpr:
		return &e.AdjustRet
	case *ast.Comma3Expr:
		return &e.AdjustRet
	}
	return nil
}

func isMultiple(e ast.Expr) bool { return parentheses(e) != nil && !*parentheses(e) }

func single(e ast.Expr) ast.Expr {
	if isMultiple(e) {
		*parentheses(e) = true
	}
	return e
}

func callOf(old ast.PositionHolder, name string, args ...ast.Expr) ast.Expr {
	return at(old, &ast.FuncCallExpr{Func: at(old, &ast.IdentExpr{Value: name}), Args: args, AdjustRet: true})
}

// concatCall turns a .. b .. c into one call. The operator has no limit on the size of its result,
// and prints numbers with more digits than Lua does.
func concatCall(e *ast.StringConcatOpExpr) ast.Expr {
	if rest, ok := e.Rhs.(*ast.FuncCallExpr); ok {
		if f, ok := rest.Func.(*ast.IdentExpr); ok && f.Value == concatName {
			return callOf(e, concatName, append([]ast.Expr{e.Lhs}, rest.Args...)...)
		}
	}
	return callOf(e, concatName, e.Lhs, single(e.Rhs))
}

// assignment computes all values in temporary variables first. Otherwise "a, b = b, a" gives both
// the value of b, and "a = t.x and 1" leaves a as it is if t.x is nil.
func assignment(s *ast.AssignStmt) ast.Stmt {
	values := at(s, &ast.LocalAssignStmt{})
	temporary := func() ast.Expr {
		name := strconv.Itoa(len(values.Names))
		values.Names = append(values.Names, name)
		return at(s, &ast.IdentExpr{Value: name})
	}
	for _, target := range s.Lhs {
		if field, ok := target.(*ast.AttrGetExpr); ok {
			values.Exprs = append(values.Exprs, field.Object, field.Key)
			field.Object, field.Key = temporary(), temporary()
		} else if get, ok := target.(*ast.FuncCallExpr); ok {
			values.Exprs = append(values.Exprs, get.Args...)
			get.Args = []ast.Expr{temporary(), temporary()}
		}
	}
	values.Exprs = append(values.Exprs, s.Rhs...)
	block := make([]ast.Stmt, 1+len(s.Lhs))
	block[0] = values
	for i, target := range s.Lhs { // Lua assigns from right to left
		if get, ok := target.(*ast.FuncCallExpr); ok {
			block[len(s.Lhs)-i] = at(s, &ast.FuncCallStmt{Expr: callOf(s, setName, get.Args[0], get.Args[1], temporary())})
			continue
		}
		block[len(s.Lhs)-i] = at(s, &ast.AssignStmt{Lhs: []ast.Expr{target}, Rhs: []ast.Expr{temporary()}})
	}
	return at(s, &ast.DoBlockStmt{Stmts: block})
}

// rewriteTable gives keys to the elements of a long constructor. Elements without keys are stored
// 50 at a time, and other fields after a full 50 overwrite them.
func rewriteTable(t *ast.TableExpr) ast.Expr {
	n, long, result := 0, isLong(t), ast.Expr(t)
	for i, f := range t.Fields {
		if mayBeSparse(f.Key) {
			f.Key, result = callOf(t, keyName, single(f.Key)), callOf(t, tableName, t)
		}
		switch {
		case f.Key != nil:
			single(f.Value) // its further values would become elements
		case long && i == len(t.Fields)-1 && isMultiple(f.Value):
			panic("a table constructor of more than 50 fields cannot end with a call or '...': put it in parentheses")
		case long:
			n++
			f.Key = at(f.Value, &ast.NumberExpr{Value: strconv.Itoa(n)})
		}
	}
	return result
}

// rewriteLoop begins the body with a plain instruction: a jump back to another jump gets a wrong
// target. It also puts a loop with closures into a block with a captured variable. The end of such
// a block detaches all closures from the stack, which a break out of an inner block fails to do.
func rewriteLoop(loop ast.Stmt, stmts *[]ast.Stmt, hasFunctions bool) ast.Stmt {
	first := at(loop, &ast.LocalAssignStmt{Names: []string{"(first)"}, Exprs: []ast.Expr{at(loop, &ast.TrueExpr{})}})
	*stmts = append([]ast.Stmt{first}, *stmts...)
	if !hasFunctions {
		return loop
	}
	body := at(loop, &ast.ReturnStmt{Exprs: []ast.Expr{at(loop, &ast.IdentExpr{Value: "(loop)"})}})
	closure := at(loop, &ast.FunctionExpr{ParList: &ast.ParList{}, Stmts: []ast.Stmt{body}})
	capture := at(loop, &ast.LocalAssignStmt{Names: []string{"(loop)"}, Exprs: []ast.Expr{closure}})
	return at(loop, &ast.DoBlockStmt{Stmts: []ast.Stmt{capture, loop}})
}
