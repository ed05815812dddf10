package script

import (
	"errors"
	"math"
	"strconv"
	"strings"
	"sync"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
)

// Names that no script can spell. Each chunk gets the helpers as locals.
const (
	concatName = "(concat)"
	moduloName = "(modulo)"
	lengthName = "(length)"
	boundName  = "(bound)"
)

var helperNames = []string{concatName, moduloName, lengthName, boundName}

// maxSyntaxDepth bounds the recursion of the compiler. Lua allows 200 levels of nesting, but counts chains
// such as a + b + c as one level, which the syntax tree does not.
const maxSyntaxDepth = 8000

// rewriter replaces the operations whose results differ inside gopher-lua's VM by calls of helpers.
type rewriter struct {
	meta      bool // the source mentions __len or __mod: metatables decide
	functions int  // how many functions enclose the current node
	vararg    bool // the main function uses "..."
	depth     int
	err       error
}

// rewriteChunk returns the statements of a chunk that, when it is called with the helpers, returns the
// script's main function:
//
//	local helpers = ...  return function() SCRIPT end
func rewriteChunk(chunk []ast.Stmt, source string) ([]ast.Stmt, error) {
	r := rewriter{meta: strings.Contains(source, "__len") || strings.Contains(source, "__mod")}
	r.stmts(chunk)
	main := &ast.FunctionExpr{ParList: &ast.ParList{HasVargs: r.vararg}, Stmts: chunk}
	main.SetLine(1)
	main.SetLastLine(1 + strings.Count(source, "\n"))
	dots := &ast.Comma3Expr{}
	locals := &ast.LocalAssignStmt{Names: helperNames, Exprs: []ast.Expr{dots}}
	result := &ast.ReturnStmt{Exprs: []ast.Expr{main}}
	for _, n := range []ast.PositionHolder{dots, locals, result} {
		n.SetLine(1)
		n.SetLastLine(1)
	}
	return []ast.Stmt{locals, result}, r.err
}

func (r *rewriter) enter() bool {
	r.depth++
	if r.depth > maxSyntaxDepth && r.err == nil {
		r.err = errors.New("chunk has too many syntax levels")
	}
	return r.err == nil
}

func call(at ast.Expr, name string, args ...ast.Expr) ast.Expr {
	if last := len(args) - 1; last >= 0 { // a call or "..." at the end would pass all its values
		switch e := args[last].(type) {
		case *ast.FuncCallExpr:
			e.AdjustRet = true
		case *ast.Comma3Expr:
			e.AdjustRet = true
		}
	}
	fn := &ast.IdentExpr{Value: name}
	c := &ast.FuncCallExpr{Func: fn, Args: args, AdjustRet: true}
	place(at, fn, c)
	return c
}

func place(at ast.Expr, nodes ...ast.PositionHolder) {
	for _, n := range nodes {
		n.SetLine(at.Line())
		n.SetLastLine(at.LastLine())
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
		e.Object, e.Key = r.expr(e.Object), r.expr(e.Key)
	case *ast.TableExpr:
		for _, f := range e.Fields {
			if f.Key != nil {
				f.Key = r.expr(f.Key)
			}
			f.Value = r.expr(f.Value)
		}
	case *ast.FuncCallExpr:
		if e.Func != nil {
			e.Func = r.expr(e.Func)
		}
		if e.Receiver != nil {
			e.Receiver = r.expr(e.Receiver)
		}
		r.exprs(e.Args)
	case *ast.LogicalOpExpr:
		e.Lhs, e.Rhs = r.expr(e.Lhs), r.expr(e.Rhs)
	case *ast.RelationalOpExpr:
		e.Lhs, e.Rhs = r.expr(e.Lhs), r.expr(e.Rhs)
	case *ast.StringConcatOpExpr:
		return r.concat(e)
	case *ast.ArithmeticOpExpr:
		e.Lhs, e.Rhs = r.expr(e.Lhs), r.expr(e.Rhs)
		if e.Operator == "%" && !r.wholeModulus(e.Lhs, e.Rhs) {
			return call(e, moduloName, e.Lhs, e.Rhs)
		}
	case *ast.UnaryMinusOpExpr:
		e.Expr = r.expr(e.Expr)
	case *ast.UnaryNotOpExpr:
		e.Expr = r.expr(e.Expr)
	case *ast.UnaryLenOpExpr:
		return r.length(e)
	case *ast.FunctionExpr:
		r.function(e)
	}
	return e
}

func (r *rewriter) function(e *ast.FunctionExpr) {
	r.functions++
	r.stmts(e.Stmts)
	r.functions--
}

// number writes a literal in a form that gopher-lua reads alike: it would take 010 for octal.
func (r *rewriter) number(e *ast.NumberExpr) {
	if f, ok := parseNumber(e.Value); ok {
		e.Value = strconv.FormatFloat(float64(f), 'g', -1, 64)
	} else if r.err == nil {
		r.err = &syntaxError{line: e.Line(), text: "malformed number near '" + e.Value + "'"}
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
		args, rest = append(args, r.expr(next.Lhs)), next.Rhs
	}
	args = append(args, r.expr(rest))
	for len(args) > maxOperands { // a call has a limited number of registers
		at := len(args) - maxOperands
		args = append(args[:at], call(e, concatName, args[at:]...))
	}
	return call(e, concatName, args...)
}

const maxOperands = 50

// wholeModulus reports whether rhs is a whole number other than 0, and lhs is no constant. Then the
// VM's own result is right, and much faster than a call.
func (r *rewriter) wholeModulus(lhs, rhs ast.Expr) bool {
	switch lhs.(type) {
	case *ast.NumberExpr, *ast.UnaryMinusOpExpr, *ast.ArithmeticOpExpr:
		return false
	}
	n, ok := rhs.(*ast.NumberExpr)
	if !ok || r.meta {
		return false
	}
	f, _ := parseNumber(n.Value)
	return f != 0 && float64(f) == math.Trunc(float64(f)) && math.Abs(float64(f)) < 1<<53
}

// length keeps #t in the VM as long as the whole array is in the table's array part (see arrayLimit):
//
//	#t  →  #t < limit and #t or (length)(t)
func (r *rewriter) length(e *ast.UnaryLenOpExpr) ast.Expr {
	e.Expr = r.expr(e.Expr)
	name, simple := e.Expr.(*ast.IdentExpr)
	if r.meta || !simple {
		return call(e, lengthName, e.Expr)
	}
	limit := &ast.NumberExpr{Value: strconv.Itoa(arrayLimit - 1)}
	second := &ast.UnaryLenOpExpr{Expr: name}
	small := &ast.RelationalOpExpr{Operator: "<", Lhs: e, Rhs: limit}
	and := &ast.LogicalOpExpr{Operator: "and", Lhs: small, Rhs: second}
	or := &ast.LogicalOpExpr{Operator: "or", Lhs: and, Rhs: call(e, lengthName, name)}
	place(e, limit, second, small, and, or)
	return or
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

func (r *rewriter) stmts(list []ast.Stmt) {
	defer func() { r.depth-- }()
	if !r.enter() {
		return
	}
	for _, s := range list {
		r.stmt(s)
	}
}

func (r *rewriter) stmt(s ast.Stmt) {
	switch s := s.(type) {
	case *ast.AssignStmt:
		r.exprs(s.Lhs)
		r.exprs(s.Rhs)
	case *ast.LocalAssignStmt:
		r.exprs(s.Exprs)
	case *ast.FuncCallStmt:
		s.Expr = r.expr(s.Expr)
	case *ast.DoBlockStmt:
		r.stmts(s.Stmts)
	case *ast.WhileStmt:
		s.Condition = r.expr(s.Condition)
		r.stmts(s.Stmts)
	case *ast.RepeatStmt:
		s.Condition = r.expr(s.Condition)
		r.stmts(s.Stmts)
	case *ast.IfStmt:
		s.Condition = r.expr(s.Condition)
		r.stmts(s.Then)
		r.stmts(s.Else)
	case *ast.NumberForStmt:
		s.Init = r.bound(s.Init)
		s.Limit = r.bound(s.Limit)
		s.Step = r.bound(s.Step)
		r.stmts(s.Stmts)
	case *ast.GenericForStmt:
		r.exprs(s.Exprs)
		r.stmts(s.Stmts)
	case *ast.FuncDefStmt:
		r.function(s.Func)
	case *ast.ReturnStmt:
		r.exprs(s.Exprs)
	case *ast.LabelStmt, *ast.GotoStmt:
		if r.err == nil {
			r.err = &syntaxError{line: s.Line(), text: "goto is not supported: Lua 5.1 does not have it"}
		}
	}
}

// arrayLimit bounds the array part of a table. gopher-lua fills an array up to the largest index: with its
// default, t[60000000] = 1 allocates a gigabyte. Larger indexes go to the hash part; tableLength and the
// functions of the table library know that.
const arrayLimit = 1 << 16

// limitArrays tells gopher-lua, which has one limit for the whole process.
var limitArrays = sync.OnceFunc(func() { lua.MaxArrayIndex = arrayLimit })
