package script

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
)

// These are the names of the helperFunctions. They are not valid identifiers, so scripts cannot
// refer to them.
const (
	concatName = "(concat)"
	moduloName = "(modulo)"
	powerName  = "(power)"
	lengthName = "(length)"
	boundName  = "(bound)"
	listName   = "(list)"
	recordName = "(record)"
)

// maxSyntaxDepth bounds the compiler's recursion depth. Lua allows only 200 levels of nesting, but
// it counts a chain such as a + b + c as a single level. In the syntax tree each operator adds a
// level, so this limit must be much higher.
const maxSyntaxDepth = 8000

// A rewriter walks a script's syntax tree before it is compiled, and replaces each operation that
// the interpreter, gopher-lua, evaluates differently from Lua 5.1 with a call to a helper written
// in Go. For example,
//
//	return #t % 2 .. "x"
//
// is compiled as if it were the following, where the names in parentheses are global functions:
//
//	return (concat)((modulo)((length)(t), 2), "x")
//
// This file handles expressions. The methods for statements are in statements.go.
type rewriter struct {
	operands  int  // registers needed if the enclosing table constructors become calls
	functions int  // number of functions that enclose the current node
	vararg    bool // the main function uses "..."
	closures  int  // number of function expressions seen so far
	locals    int  // variable declarations in the current function, including loops
	breaks    bool // the current loop contains a break
	depth     int
	err       error
}

// rewriteChunk rewrites a script and wraps it in a function, so that the chunk has this form:
//
//	return function() SCRIPT end
//
// The wrapper is needed because gopher-lua would otherwise allocate an "arg" table for the chunk on
// every run.
func rewriteChunk(chunk []ast.Stmt, source string) ([]ast.Stmt, error) {
	var r rewriter
	r.stmts(chunk)
	main := &ast.FunctionExpr{ParList: &ast.ParList{HasVargs: r.vararg}, Stmts: chunk}
	main.SetLine(1)
	main.SetLastLine(1 + strings.Count(source, "\n"))
	return []ast.Stmt{&ast.ReturnStmt{Exprs: []ast.Expr{main}}}, r.err
}

// enter increments the depth and reports whether the walk may continue. The caller must decrement
// the depth in either case.
func (r *rewriter) enter() bool {
	r.depth++
	if r.depth > maxSyntaxDepth && r.err == nil {
		r.err = errors.New("chunk has too many syntax levels")
	}
	return r.err == nil
}

// setSingle controls whether a call or "..." is truncated to one value, even at the end of an
// expression list.
func setSingle(e ast.Expr, single bool) {
	switch e := e.(type) {
	case *ast.FuncCallExpr:
		e.AdjustRet = single
	case *ast.Comma3Expr:
		e.AdjustRet = single
	}
}

// call builds a call to the named helper in which every argument is truncated to one value.
func call(at ast.Expr, name string, args ...ast.Expr) ast.Expr {
	if len(args) > 0 {
		setSingle(args[len(args)-1], true)
	}
	return openCall(at, name, args)
}

// openCall builds a call to the named helper in which the last argument may expand to multiple
// values.
func openCall(at ast.Expr, name string, args []ast.Expr) ast.Expr {
	fn := &ast.IdentExpr{Value: name}
	c := &ast.FuncCallExpr{Func: fn, Args: args, AdjustRet: true}
	copyPosition(at, fn, c)
	return c
}

// copyPosition gives new nodes the line numbers of src, so that errors point to the original code.
func copyPosition(src ast.PositionHolder, nodes ...ast.PositionHolder) {
	for _, n := range nodes {
		n.SetLine(src.Line())
		n.SetLastLine(src.LastLine())
	}
}

// replace rewrites the given expressions in place, skipping any that are nil.
func (r *rewriter) replace(exprs ...*ast.Expr) {
	for _, e := range exprs {
		if *e != nil {
			*e = r.expr(*e)
		}
	}
}

func (r *rewriter) exprs(list []ast.Expr) {
	for i := range list {
		list[i] = r.expr(list[i])
	}
}

// expr rewrites e and its subexpressions, and returns the expression to use in its place.
func (r *rewriter) expr(e ast.Expr) ast.Expr {
	defer func() { r.depth-- }()
	if !r.enter() {
		return e
	}
	switch e := e.(type) {
	case *ast.NumberExpr:
		r.number(e)
	case *ast.Comma3Expr:
		// Comma3Expr is "...". Outside of any nested function, it belongs to the main function.
		r.vararg = r.vararg || r.functions == 0
	case *ast.AttrGetExpr:
		r.replace(&e.Object, &e.Key)
	case *ast.TableExpr:
		return r.table(e)
	case *ast.FuncCallExpr:
		r.replace(&e.Func, &e.Receiver)
		r.exprs(e.Args)
	case *ast.LogicalOpExpr:
		r.replace(&e.Lhs, &e.Rhs)
	case *ast.RelationalOpExpr:
		r.replace(&e.Lhs, &e.Rhs)
	case *ast.StringConcatOpExpr:
		return r.concat(e)
	case *ast.ArithmeticOpExpr:
		r.replace(&e.Lhs, &e.Rhs)
		switch e.Operator {
		case "%":
			return call(e, moduloName, e.Lhs, e.Rhs)
		case "^":
			return r.power(e)
		}
	case *ast.UnaryMinusOpExpr:
		r.replace(&e.Expr)
	case *ast.UnaryNotOpExpr:
		r.replace(&e.Expr)
	case *ast.UnaryLenOpExpr:
		return call(e, lengthName, r.expr(e.Expr))
	case *ast.FunctionExpr:
		r.function(e)
	}
	return e
}

func (r *rewriter) function(e *ast.FunctionExpr) {
	r.closures++
	r.functions++
	locals := r.locals
	r.stmts(e.Stmts)
	r.locals = locals
	r.functions--
}

// number normalizes a numeric literal so that gopher-lua parses it to the same value as Lua. For
// example, gopher-lua would treat 010 as octal.
func (r *rewriter) number(e *ast.NumberExpr) {
	if f, ok := parseNumber(e.Value); ok {
		e.Value = strconv.FormatFloat(float64(f), 'g', -1, 64)
	} else if r.err == nil {
		r.err = &lua.CompileError{Line: e.Line(), Message: "malformed number near '" + e.Value + "'"}
	}
}

// concat replaces a chain such as a .. b .. c with a single helper call.
func (r *rewriter) concat(e *ast.StringConcatOpExpr) ast.Expr {
	args := []ast.Expr{r.expr(e.Lhs)}
	rest := e.Rhs
	for {
		next, ok := rest.(*ast.StringConcatOpExpr)
		if !ok {
			break
		}
		args = append(args, r.expr(next.Lhs))
		rest = next.Rhs
	}
	args = append(args, r.expr(rest))
	for len(args) > maxOperands { // split the chain, because a call has a limited number of registers
		at := len(args) - maxOperands
		tail := call(e, concatName, slices.Clone(args[at:])...)
		args = append(args[:at], tail)
	}
	return call(e, concatName, args...)
}

// maxOperands is the maximum number of arguments in a generated helper call.
const maxOperands = 50

// power replaces x ^ y with a helper call, or folds it if it is a constant expression such as 2^32.
func (r *rewriter) power(e *ast.ArithmeticOpExpr) ast.Expr {
	base, baseIsNumber := e.Lhs.(*ast.NumberExpr)
	exponent, exponentIsNumber := e.Rhs.(*ast.NumberExpr)
	if baseIsNumber && exponentIsNumber {
		x, _ := parseNumber(base.Value) // rewriter.number reports invalid literals
		y, _ := parseNumber(exponent.Value)
		if result := power(float64(x), float64(y)); isPositiveAndFinite(result) {
			base.Value = strconv.FormatFloat(result, 'g', -1, 64)
			return base
		}
	}
	return call(e, powerName, e.Lhs, e.Rhs)
}

// table replaces a short table constructor with a helper call, so that the table is allocated from
// the arena, a block of memory that is reused from one script to the next. It does so only if the
// constructor consists entirely of list elements or entirely of named fields. For example, {a, b}
// becomes (list)(a, b), and {x = 1} becomes (record)("x", 1).
func (r *rewriter) table(e *ast.TableExpr) ast.Expr {
	outer := r.operands
	// A call needs one register for the helper, and up to two for each field's name and value.
	r.operands += 1 + 2*len(e.Fields)
	short := r.operands <= maxOperands/2 // a function is limited to 200 registers
	var elements, named []ast.Expr
	for _, f := range e.Fields {
		r.replace(&f.Key, &f.Value)
		if f.Key != nil {
			// Otherwise, gopher-lua would append the last field's extra values as list elements.
			setSingle(f.Value, true)
		}
		switch f.Key.(type) {
		case nil:
			elements = append(elements, f.Value)
		case *ast.StringExpr:
			named = append(named, f.Key, f.Value)
		}
	}
	r.operands = outer
	switch {
	case short && len(elements) == len(e.Fields):
		return openCall(e, listName, elements)
	case short && len(named) == 2*len(e.Fields):
		return call(e, recordName, named...)
	}
	return e
}

// bound rewrites the start, limit or step of a numeric for loop. Unlike gopher-lua, Lua accepts a
// numeric string there.
func (r *rewriter) bound(e ast.Expr) ast.Expr {
	if e == nil {
		return nil
	}
	e = r.expr(e)
	if _, ok := e.(*ast.NumberExpr); ok {
		return e
	}
	return call(e, boundName, e)
}

// arrayLimit bounds the array part of a table. gopher-lua extends the array part up to the largest
// index, so with its default limit, t[60000000] = 1 would allocate a gigabyte. Indexes beyond the
// limit are stored in the hash part, which tableLength and the table library take into account.
const arrayLimit = 1 << 16

// limitArrays installs arrayLimit in gopher-lua, where it is a process-wide setting.
var limitArrays = sync.OnceFunc(func() { lua.MaxArrayIndex = arrayLimit })
