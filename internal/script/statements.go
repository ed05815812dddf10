package script

import (
	"slices"
	"strconv"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
)

// This file works around statements that the Lua interpreter, gopher-lua, miscompiles. For example,
// a, b = b, a sets both variables to the value of b. The rewriter, which edits the syntax tree
// before it is compiled, replaces such statements with equivalent, simpler ones that use temporary
// variables:
//
//	do local t1, t2 = b, a; b = t2; a = t1 end
//
// The methods replace, exprs and bound (rewrite.go) rewrite the expressions within a statement.

// temporaryPrefix is the prefix of every temporary variable's name. Error messages skip such
// variables and name the source of their value instead.
const temporaryPrefix = "(temporary "

// stmts rewrites a list of statements in place. A statement that declares variables in a nested
// block is bracketed with dummy variables, from which the true end of each variable's scope is
// later recovered for error messages (see scopes.go).
func (r *rewriter) stmts(list []ast.Stmt) {
	defer func() { r.depth-- }()
	if !r.enter() {
		return
	}
	for i, s := range list {
		locals := r.locals
		list[i] = r.stmt(s)
		if _, declares := s.(*ast.LocalAssignStmt); declares {
			r.locals++
		} else if r.locals > locals || list[i] != s {
			list[i] = markScope(list[i])
		}
	}
}

// stmt rewrites s and returns the statement to use in its place.
func (r *rewriter) stmt(s ast.Stmt) ast.Stmt {
	switch s := s.(type) {
	case *ast.AssignStmt:
		r.exprs(s.Lhs)
		r.exprs(s.Rhs)
		return rewriteAssignment(s)
	case *ast.LocalAssignStmt:
		r.exprs(s.Exprs)
		hideFromInitializer(s)
	case *ast.FuncCallStmt:
		r.replace(&s.Expr)
	case *ast.DoBlockStmt:
		r.stmts(s.Stmts)
	case *ast.WhileStmt:
		r.replace(&s.Condition)
		return r.loop(s, &s.Stmts)
	case *ast.RepeatStmt:
		r.replace(&s.Condition)
		return r.loop(s, &s.Stmts)
	case *ast.IfStmt:
		r.replace(&s.Condition)
		r.stmts(s.Then)
		r.stmts(s.Else)
	case *ast.NumberForStmt:
		s.Init = r.bound(s.Init)
		s.Limit = r.bound(s.Limit)
		s.Step = r.bound(s.Step)
		return r.loop(s, &s.Stmts)
	case *ast.GenericForStmt:
		r.exprs(s.Exprs)
		return r.loop(rewriteGenericFor(s), &s.Stmts)
	case *ast.BreakStmt:
		r.breaks = true
	case *ast.FuncDefStmt:
		r.function(s.Func)
	case *ast.ReturnStmt:
		r.exprs(s.Exprs)
	case *ast.LabelStmt, *ast.GotoStmt:
		if r.err == nil {
			r.err = &lua.CompileError{Line: s.Line(), Message: "goto is not supported: Lua 5.1 does not have it"}
		}
	}
	return s
}

// A block is a do … end statement that is being built to replace another statement.
type block struct {
	ast.DoBlockStmt
	temporaries int
}

func newBlock(at ast.Stmt) *block {
	b := new(block)
	copyPosition(at, b)
	return b
}

func (b *block) add(s ast.Stmt) {
	copyPosition(b, s)
	b.Stmts = append(b.Stmts, s)
}

// declare adds a declaration of n temporary variables that are initialized from values, and returns
// the variables.
func (b *block) declare(n int, values ...ast.Expr) []ast.Expr {
	declaration := &ast.LocalAssignStmt{Exprs: values}
	variables := make([]ast.Expr, n)
	for i := range variables {
		b.temporaries++
		name := &ast.IdentExpr{Value: temporaryPrefix + strconv.Itoa(b.temporaries) + ")"}
		copyPosition(b, name)
		declaration.Names = append(declaration.Names, name.Value)
		variables[i] = name
	}
	b.add(declaration)
	return variables
}

// rewriteAssignment rewrites s so that all expressions are evaluated before any variable is
// changed. This is necessary because gopher-lua uses a local variable on the left-hand side as a
// scratch register.
func rewriteAssignment(s *ast.AssignStmt) ast.Stmt {
	if len(s.Lhs) == 1 && len(s.Rhs) == 1 {
		// Clear the flag that parentheses set to truncate a call to one value. Otherwise, the call
		// could overwrite the locals that follow the target.
		setSingle(s.Rhs[0], false)
		_, toName := s.Lhs[0].(*ast.IdentExpr)
		// A single assignment needs a temporary only if it assigns an "and" or "or" expression to a
		// variable.
		if _, logical := s.Rhs[0].(*ast.LogicalOpExpr); !toName || !logical {
			return s
		}
	}
	b := newBlock(s)
	for _, target := range s.Lhs {
		if field, ok := target.(*ast.AttrGetExpr); ok {
			field.Object = b.declare(1, field.Object)[0]
			if _, constant := field.Key.(*ast.StringExpr); !constant {
				field.Key = b.declare(1, field.Key)[0]
			}
		}
	}
	values := b.declare(len(s.Lhs), s.Rhs...)
	for i := len(s.Lhs) - 1; i >= 0; i-- { // assign from right to left, as Lua does
		b.add(&ast.AssignStmt{Lhs: s.Lhs[i : i+1], Rhs: values[i : i+1]})
	}
	return &b.DoBlockStmt
}

// hideFromInitializer prevents "local f = function" from being compiled as "local function f", in
// which the body can see f. The two forms can be distinguished because the parser sets the last
// line only for the second one.
func hideFromInitializer(s *ast.LocalAssignStmt) {
	if len(s.Exprs) != 1 || s.LastLine() != 0 {
		return
	}
	if _, ok := s.Exprs[0].(*ast.FunctionExpr); ok {
		// gopher-lua treats the statement as "local function" only if it has exactly one value, so
		// add a second, unused one.
		extra := &ast.NilExpr{}
		copyPosition(s, extra)
		s.Exprs = append(s.Exprs, extra)
	}
}

// rewriteGenericFor rewrites a generic for loop so that all three control values are initialized.
// Unless the values come from a single call, gopher-lua initializes only as many as the loop has
// variables.
func rewriteGenericFor(s *ast.GenericForStmt) ast.Stmt {
	if c, ok := s.Exprs[0].(*ast.FuncCallExpr); ok && len(s.Exprs) == 1 && !c.AdjustRet {
		return s
	}
	b := newBlock(s)
	s.Exprs = b.declare(3, s.Exprs...)
	b.add(s)
	return &b.DoBlockStmt
}

// loop rewrites the body of a loop. gopher-lua does not close the upvalues of inner blocks at a
// break. A loop that contains both a break and a function is therefore wrapped in a block with a
// dummy upvalue, which forces all upvalues to be closed at the end of that block:
//
//	do local t; if false then t = function() return t end end; LOOP end
func (r *rewriter) loop(s ast.Stmt, body *[]ast.Stmt) ast.Stmt {
	outer := r.breaks
	closures := r.closures
	r.breaks = false
	r.locals++
	r.stmts(*body)
	// gopher-lua computes the wrong target for a backward jump that lands on another jump, so start
	// the body with a dummy declaration.
	*body = slices.Insert(*body, 0, mark(s, loopMark))
	needed := r.breaks && r.closures > closures
	r.breaks = outer
	if !needed {
		return s
	}
	b := newBlock(s)
	variable := b.declare(1)
	use := &ast.FunctionExpr{ParList: &ast.ParList{}, Stmts: []ast.Stmt{&ast.ReturnStmt{Exprs: variable}}}
	never := &ast.AssignStmt{Lhs: variable, Rhs: []ast.Expr{use}}
	b.add(&ast.IfStmt{Condition: &ast.FalseExpr{}, Then: []ast.Stmt{never}})
	b.add(s)
	return &b.DoBlockStmt
}
