package script

import (
	"slices"
	"strconv"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
)

// gopher-lua compiles some statements wrongly: a, b = b, a gives both variables the value of b. The
// rewriter replaces such statements by simpler ones with temporary variables.

// temporaryPrefix begins the name of a temporary variable. Error messages name the origin of its value.
const temporaryPrefix = "(temporary "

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

func (r *rewriter) stmt(s ast.Stmt) ast.Stmt {
	switch s := s.(type) {
	case *ast.AssignStmt:
		r.exprs(s.Lhs)
		r.exprs(s.Rhs)
		return assignment(s)
	case *ast.LocalAssignStmt:
		r.exprs(s.Exprs)
		hideFromItsValue(s)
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
		return r.loop(iteration(s), &s.Stmts)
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

// A block is a do … end that is being built in the place of a statement.
type block struct {
	ast.DoBlockStmt
	temporaries int
}

func newBlock(at ast.Stmt) *block {
	b := new(block)
	place(at, b)
	return b
}

func (b *block) add(s ast.Stmt) {
	place(b, s)
	b.Stmts = append(b.Stmts, s)
}

// declare adds n temporary variables with the values of a list, and returns them.
func (b *block) declare(n int, values ...ast.Expr) []ast.Expr {
	declaration := &ast.LocalAssignStmt{Exprs: values}
	variables := make([]ast.Expr, n)
	for i := range variables {
		b.temporaries++
		name := &ast.IdentExpr{Value: temporaryPrefix + strconv.Itoa(b.temporaries) + ")"}
		place(b, name)
		declaration.Names = append(declaration.Names, name.Value)
		variables[i] = name
	}
	b.add(declaration)
	return variables
}

// assignment returns a statement that evaluates all expressions before it changes any variable.
// gopher-lua uses a local variable on the left as its place of work.
func assignment(s *ast.AssignStmt) ast.Stmt {
	if len(s.Lhs) == 1 && len(s.Rhs) == 1 {
		setSingle(s.Rhs[0], false) // otherwise a call can overwrite the locals that follow the target
		_, toName := s.Lhs[0].(*ast.IdentExpr)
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
	for i := len(s.Lhs) - 1; i >= 0; i-- { // in Lua's order
		b.add(&ast.AssignStmt{Lhs: s.Lhs[i : i+1], Rhs: values[i : i+1]})
	}
	return &b.DoBlockStmt
}

// hideFromItsValue keeps "local f = function" from being compiled as "local function f", whose body
// sees f. The parser sets the last line only for the second form.
func hideFromItsValue(s *ast.LocalAssignStmt) {
	if len(s.Exprs) != 1 || s.LastLine() != 0 {
		return
	}
	if _, ok := s.Exprs[0].(*ast.FunctionExpr); ok {
		extra := &ast.NilExpr{}
		place(s, extra)
		s.Exprs = append(s.Exprs, extra)
	}
}

// iteration returns a generic for whose three control values are all set. gopher-lua sets as many as
// the loop has variables, unless they come from one call.
func iteration(s *ast.GenericForStmt) ast.Stmt {
	if c, ok := s.Exprs[0].(*ast.FuncCallExpr); ok && len(s.Exprs) == 1 && !c.AdjustRet {
		return s
	}
	b := newBlock(s)
	s.Exprs = b.declare(3, s.Exprs...)
	b.add(s)
	return &b.DoBlockStmt
}

// loop rewrites the body of a loop. At a break, gopher-lua does not close the upvalues of inner blocks.
// So a loop with a break and a function goes into a block that has an upvalue, and closes all at its end:
//
//	do local t; if false then t = function() return t end end; LOOP end
func (r *rewriter) loop(s ast.Stmt, body *[]ast.Stmt) ast.Stmt {
	outer := r.breaks
	closures := r.closures
	r.breaks = false
	r.locals++
	r.stmts(*body)
	*body = slices.Insert(*body, 0, mark(s, loopMark)) // a jump back to a jump would get a wrong target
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
