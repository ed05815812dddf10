package script

import (
	"math"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
)

// This file contains the part of the code generator that translates expressions. Calls and table
// constructors are in calls.go, and the expressions that need jumps are in conditions.go.

// A result describes where the value of an expression is. A constant or a local variable is not
// copied until it has to be, because most instructions can use it directly.
type result struct {
	constant lua.LValue // nil if the value is in a register
	register int
	// producer is the index of the only instruction that writes the value, or -1. That instruction
	// can still be redirected to another register, which saves a MOVE.
	producer int
}

func constantResult(v lua.LValue) result { return result{constant: v} }

func inRegister(register int) result { return result{register: register, producer: -1} }

// produce appends an instruction that writes its result to the register at.
func (g *generator) produce(op, at, bx int) result {
	return result{register: at, producer: g.emitBx(op, at, bx)}
}

// place puts a result into the given register.
func (g *generator) place(r result, register int) {
	switch {
	case r.constant == lua.LNil:
		g.emit(lua.OP_LOADNIL, register, register, 0)
	case r.constant == lua.LTrue, r.constant == lua.LFalse:
		g.emit(lua.OP_LOADBOOL, register, flag01(r.constant == lua.LTrue), 0)
	case r.constant != nil:
		g.emitBx(lua.OP_LOADK, register, g.constant(r.constant))
	case r.register == register:
	case r.producer >= 0:
		g.use(register)
		inst := g.proto.Code[r.producer]
		g.proto.Code[r.producer] = instruction(opcode(inst), register, argBx(inst))
	default:
		g.emit(lua.OP_MOVE, register, r.register, 0)
	}
}

// flag01 converts a condition to an operand.
func flag01(b bool) int {
	if b {
		return 1
	}
	return 0
}

// register returns a register that holds r. It uses the register at for a constant.
func (g *generator) register(r result, at int) int {
	if r.constant == nil {
		return r.register
	}
	g.place(r, at)
	return at
}

// operand returns r as an operand that may be a register or a constant. Only the first 256
// constants can be operands, so it uses the register at for the others.
func (g *generator) operand(r result, at int) int {
	if r.constant != nil {
		if index := g.constant(r.constant); index < constantBit {
			return index | constantBit
		}
	}
	return g.register(r, at)
}

// above returns the first free register, given that operand must be preserved and that at was the
// first free register before.
func above(operand, at int) int { return at + flag01(operand == at) }

// into generates an expression and leaves its value in the register at.
func (g *generator) into(e ast.Expr, at int) { g.place(g.expression(e, at), at) }

// expression generates an expression, truncated to one value. The result is a constant, a local
// variable or the register at.
func (g *generator) expression(e ast.Expr, at int) result {
	g.enter(e)
	defer g.leave()
	switch e := e.(type) {
	case *ast.NilExpr:
		return constantResult(lua.LNil)
	case *ast.TrueExpr:
		return constantResult(lua.LTrue)
	case *ast.FalseExpr:
		return constantResult(lua.LFalse)
	case *ast.StringExpr:
		return constantResult(lua.LString(e.Value))
	case *ast.NumberExpr:
		n, ok := parseNumber(e.Value)
		if !ok {
			g.fail("malformed number near '%s'", e.Value)
		}
		return constantResult(n)
	case *ast.IdentExpr:
		return g.name(e.Value, at)
	case *ast.AttrGetExpr:
		return g.index(e, at)
	case *ast.FunctionExpr:
		return g.closure(e, at)
	case *ast.ArithmeticOpExpr:
		return g.arithmetic(e, at)
	case *ast.UnaryMinusOpExpr:
		r := g.expression(e.Expr, at)
		if n, ok := r.constant.(lua.LNumber); ok {
			return constantResult(-n)
		}
		return g.produce(lua.OP_UNM, at, g.register(r, at))
	case *ast.UnaryNotOpExpr:
		return g.produce(lua.OP_NOT, at, g.register(g.expression(e.Expr, at), at))
	case *ast.UnaryLenOpExpr:
		g.place(g.expression(e.Expr, at), at+1)
		g.callHelper(lengthName, at, 1)
	case *ast.StringConcatOpExpr:
		g.concat(e, at)
	case *ast.RelationalOpExpr:
		ifTrue := g.compare(e, true, at)
		g.emit(lua.OP_LOADBOOL, at, 0, 1) // skips the next instruction
		g.land(ifTrue)
		g.emit(lua.OP_LOADBOOL, at, 1, 0)
	case *ast.LogicalOpExpr:
		decided := g.selectIf(e.Lhs, decisive(e), at, nil)
		g.into(e.Rhs, at)
		g.land(decided...)
	case *ast.TableExpr:
		g.table(e, at)
	default:
		g.multiple(e, at, 1)
	}
	return inRegister(at)
}

// index generates an expression such as t.x or t[i].
func (g *generator) index(e *ast.AttrGetExpr, at int) result {
	library, isName := e.Object.(*ast.IdentExpr)
	name, isField := e.Key.(*ast.StringExpr)
	if isName && isField && g.visible[library.Value] == nil && g.linked(library.Value, name.Value) {
		return g.produce(lua.OP_LOADK, at, g.native(library.Value, name.Value))
	}
	object := g.register(g.expression(e.Object, at), at)
	free := above(object, at)
	key := g.operand(g.expression(e.Key, free), free)
	g.line = e.Line()
	if isField {
		return g.produce(lua.OP_GETTABLEKS, at, key<<9|object)
	}
	return g.produce(lua.OP_GETTABLE, at, key<<9|object)
}

// pair generates the two operands of a binary operator.
func (g *generator) pair(left, right ast.Expr, at int) (x, y result) {
	x = g.expression(left, at)
	x.producer = -1 // other instructions follow, which could overwrite a different register
	if x.constant == nil {
		at = above(x.register, at)
	}
	return x, g.expression(right, at)
}

// pairOperands converts the results of pair to operands.
func (g *generator) pairOperands(x, y result, at int) (b, c int) {
	if x.constant == nil {
		return x.register, g.operand(y, above(x.register, at))
	}
	c = g.operand(y, at)
	return g.operand(x, above(c, at)), c
}

// arithmeticOperators maps each operator to its instruction or, if the VM evaluates the operator
// differently from Lua 5.1, to its helper. The event is its key in textArithmetic.
var arithmeticOperators = map[string]struct {
	op            int
	helper, event string
}{
	"+": {op: lua.OP_ADD, event: "__add"},
	"-": {op: lua.OP_SUB, event: "__sub"},
	"*": {op: lua.OP_MUL, event: "__mul"},
	"/": {op: lua.OP_DIV, event: "__div"},
	"%": {helper: moduloName, event: "__mod"},
	"^": {helper: powerName, event: "__pow"},
}

func (g *generator) arithmetic(e *ast.ArithmeticOpExpr, at int) result {
	operator := arithmeticOperators[e.Operator]
	x, y := g.pair(e.Lhs, e.Rhs, at)
	a, leftIsNumber := x.constant.(lua.LNumber)
	b, rightIsNumber := y.constant.(lua.LNumber)
	if leftIsNumber && rightIsNumber {
		// NaN is not equal to itself, so it cannot be looked up among the constants.
		if n := textArithmetic[operator.event](float64(a), float64(b)); !math.IsNaN(n) {
			return constantResult(lua.LNumber(n))
		}
	}
	g.line = e.Line()
	if operator.helper == "" {
		left, right := g.pairOperands(x, y, at)
		return g.produce(operator.op, at, right<<9|left)
	}
	g.place(y, at+2)
	g.place(x, at+1)
	g.callHelper(operator.helper, at, 2)
	return inRegister(at)
}

// concat generates a chain such as a .. b .. c as a single call to a helper.
func (g *generator) concat(e *ast.StringConcatOpExpr, at int) {
	g.place(g.expression(e.Lhs, at), at+1)
	count := 1
	for rest := e.Rhs; rest != nil; {
		operand := rest
		rest = nil
		if link, ok := operand.(*ast.StringConcatOpExpr); ok {
			operand = link.Lhs
			rest = link.Rhs
		}
		count++
		g.into(operand, at+count)
	}
	g.line = e.Line()
	g.callHelper(concatName, at, count)
}
