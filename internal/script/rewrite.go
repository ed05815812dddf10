package script

import (
	"errors"
	"strconv"
	"strings"
	"sync"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
)

// The names of helperFunctions. No script can spell them.
const (
	concatName = "(concat)"
	moduloName = "(modulo)"
	powerName  = "(power)"
	lengthName = "(length)"
	boundName  = "(bound)"
	listName   = "(list)"
	recordName = "(record)"
)

// maxSyntaxDepth bounds the recursion of the compiler. Lua allows 200 levels of nesting, but counts chains
// such as a + b + c as one level, which the syntax tree does not.
const maxSyntaxDepth = 8000

// rewriter replaces the operations whose results differ inside gopher-lua's VM by calls of helpers.
type rewriter struct {
	operands  int  // registers that the enclosing table constructors need as calls
	functions int  // how many functions enclose the current node
	vararg    bool // the main function uses "..."
	closures  int  // how many functions were seen
	locals    int  // how many declarations of variables the function has had, with loops
	breaks    bool // the current loop has a break
	depth     int
	err       error
}

// rewriteChunk returns the statements of a chunk whose only function is the script's main function:
//
//	return function() SCRIPT end
//
// A chunk itself would get a table "arg" for each run.
func rewriteChunk(chunk []ast.Stmt, source string) ([]ast.Stmt, error) {
	var r rewriter
	r.stmts(chunk)
	main := &ast.FunctionExpr{ParList: &ast.ParList{HasVargs: r.vararg}, Stmts: chunk}
	main.SetLine(1)
	main.SetLastLine(1 + strings.Count(source, "\n"))
	return []ast.Stmt{&ast.ReturnStmt{Exprs: []ast.Expr{main}}}, r.err
}

func (r *rewriter) enter() bool {
	r.depth++
	if r.depth > maxSyntaxDepth && r.err == nil {
		r.err = errors.New("chunk has too many syntax levels")
	}
	return r.err == nil
}

// setSingle decides whether a call or "..." gives one value, also at the end of a list.
func setSingle(e ast.Expr, single bool) {
	switch e := e.(type) {
	case *ast.FuncCallExpr:
		e.AdjustRet = single
	case *ast.Comma3Expr:
		e.AdjustRet = single
	}
}

// call returns a call of a helper that gets one value of each argument.
func call(at ast.Expr, name string, args ...ast.Expr) ast.Expr {
	if len(args) > 0 {
		setSingle(args[len(args)-1], true)
	}
	return openCall(at, name, args)
}

// openCall returns a call of a helper that gets all values of its last argument.
func openCall(at ast.Expr, name string, args []ast.Expr) ast.Expr {
	fn := &ast.IdentExpr{Value: name}
	c := &ast.FuncCallExpr{Func: fn, Args: args, AdjustRet: true}
	place(at, fn, c)
	return c
}

func place(at ast.PositionHolder, nodes ...ast.PositionHolder) {
	for _, n := range nodes {
		n.SetLine(at.Line())
		n.SetLastLine(at.LastLine())
	}
}

// replace rewrites expressions in their places, and skips those that are nil.
func (r *rewriter) replace(places ...*ast.Expr) {
	for _, e := range places {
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

func (r *rewriter) expr(e ast.Expr) ast.Expr {
	defer func() { r.depth-- }()
	if !r.enter() {
		return e
	}
	switch e := e.(type) {
	case *ast.NumberExpr:
		r.number(e)
	case *ast.Comma3Expr:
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

// number writes a literal in a form that gopher-lua reads alike: it would take 010 for octal.
func (r *rewriter) number(e *ast.NumberExpr) {
	if f, ok := parseNumber(e.Value); ok {
		e.Value = strconv.FormatFloat(float64(f), 'g', -1, 64)
	} else if r.err == nil {
		r.err = &lua.CompileError{Line: e.Line(), Message: "malformed number near '" + e.Value + "'"}
	}
}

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
	for len(args) > maxOperands { // a call has a limited number of registers
		at := len(args) - maxOperands
		args = append(args[:at], call(e, concatName, args[at:]...))
	}
	return call(e, concatName, args...)
}

const maxOperands = 50

// power replaces x ^ y by a call, or by its result if that is a constant such as 2^32.
func (r *rewriter) power(e *ast.ArithmeticOpExpr) ast.Expr {
	base, baseIsNumber := e.Lhs.(*ast.NumberExpr)
	exponent, exponentIsNumber := e.Rhs.(*ast.NumberExpr)
	if baseIsNumber && exponentIsNumber {
		x, _ := parseNumber(base.Value) // rewriter.number reports an invalid one
		y, _ := parseNumber(exponent.Value)
		if result := power(float64(x), float64(y)); isPositiveAndFinite(result) {
			base.Value = strconv.FormatFloat(result, 'g', -1, 64)
			return base
		}
	}
	return call(e, powerName, e.Lhs, e.Rhs)
}

// table replaces a short constructor by a call, which takes its table from the arena. The constructor
// must have only elements, or only named fields.
func (r *rewriter) table(e *ast.TableExpr) ast.Expr {
	outer := r.operands
	r.operands += 1 + 2*len(e.Fields)
	short := r.operands <= maxOperands/2 // a function has 200 registers
	var elements, named []ast.Expr
	for _, f := range e.Fields {
		r.replace(&f.Key, &f.Value)
		if f.Key != nil {
			setSingle(f.Value, true) // gopher-lua would add the further values of the last field as elements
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

// bound prepares an expression of a numeric for: Lua accepts text with a number there.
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

// arrayLimit bounds the array part of a table. gopher-lua fills an array up to the largest index: with its
// default, t[60000000] = 1 allocates a gigabyte. Larger indexes go to the hash part; tableLength and the
// functions of the table library know that.
const arrayLimit = 1 << 16

// limitArrays sets the limit in gopher-lua, which has one for the whole process.
var limitArrays = sync.OnceFunc(func() { lua.MaxArrayIndex = arrayLimit })
