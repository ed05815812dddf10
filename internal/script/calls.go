package script

import (
	"slices"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
)

// This file contains the part of the code generator that handles lists of values: calls, "..." and
// table constructors. A count of lua.MultRet (-1) means that the number of values is known only at
// run time. Instructions store a count plus one, so an operand of 0 has that meaning.

// expands reports whether e yields all of its values when it is the last expression of a list.
// Parentheses, which set AdjustRet, truncate it to one value.
func expands(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.FuncCallExpr:
		return !e.AdjustRet
	case *ast.Comma3Expr:
		return !e.AdjustRet
	}
	return false
}

// list puts the values of a list of expressions into consecutive registers, and returns how many
// there are.
func (g *generator) list(list []ast.Expr, at int) int {
	for i, e := range list {
		if i == len(list)-1 && expands(e) {
			g.multiple(e, at+i, lua.MultRet)
			return lua.MultRet
		}
		g.into(e, at+i)
	}
	return len(list)
}

// exactly is like list, but yields count values. It pads them with nil, or ignores the surplus.
func (g *generator) exactly(count int, list []ast.Expr, at int) {
	g.use(at + count - 1)
	for i, e := range list {
		if i == len(list)-1 && expands(e) {
			g.multiple(e, at+i, max(0, count-i))
			return
		}
		g.into(e, at+i)
	}
	if len(list) < count {
		g.emit(lua.OP_LOADNIL, at+len(list), at+count-1, 0)
	}
}

// multiple generates a call or "...", and puts count of its values into consecutive registers.
func (g *generator) multiple(e ast.Expr, at, count int) {
	if call, ok := e.(*ast.FuncCallExpr); ok {
		g.emit(lua.OP_CALL, at, g.prepareCall(call, at)+1, count+1)
		return
	}
	g.line = e.Line()
	if g.parent != nil && g.proto.IsVarArg == 0 {
		g.fail("cannot use '...' outside a vararg function")
	}
	g.proto.IsVarArg = lua.VarArgIsVarArg // the function does not need the table "arg"
	g.emit(lua.OP_VARARG, at, count+1, 0)
}

// prepareCall puts a function and its arguments into consecutive registers, and returns the number
// of arguments.
func (g *generator) prepareCall(e *ast.FuncCallExpr, at int) int {
	first := at + 1
	if e.Func != nil {
		g.into(e.Func, at)
	} else {
		receiver := g.register(g.expression(e.Receiver, at), at)
		method := g.operand(constantResult(lua.LString(e.Method)), first)
		g.line = e.Line()
		g.use(first)
		g.emit(lua.OP_SELF, at, receiver, method) // also copies the receiver to the first argument
		first++
	}
	count := g.list(e.Args, first)
	g.line = e.Line()
	if count == lua.MultRet || e.Func != nil {
		return count
	}
	return count + 1
}

// callHelper calls a helper from operators.go, whose arguments are in the registers after at.
func (g *generator) callHelper(name string, at, arguments int) {
	g.emitBx(lua.OP_LOADK, at, g.native(helperLibrary, name))
	g.emit(lua.OP_CALL, at, arguments+1, 2)
}

const (
	// A constructor is short if it has at most maxShortFields fields. A helper needs a register for
	// every name and value, so it is used only while fewer than maxShortRegister registers are taken.
	maxShortFields   = 12
	maxShortRegister = 64
	// maxSizeHint limits the memory that a NEWTABLE instruction allocates in advance.
	maxSizeHint = 64
)

// table generates a table constructor. A short one becomes a call to a helper, so that the table is
// allocated from the arena, if it consists entirely of list elements or entirely of named fields.
func (g *generator) table(e *ast.TableExpr, at int) {
	var elements []ast.Expr
	for _, f := range e.Fields {
		if f.Key == nil {
			elements = append(elements, f.Value)
		}
	}
	unnamed := slices.ContainsFunc(e.Fields, func(f *ast.Field) bool { return !isString(f.Key) })
	short := len(e.Fields) <= maxShortFields && at < maxShortRegister
	switch {
	case short && len(elements) == len(e.Fields):
		g.callHelper(listName, at, g.list(elements, at+1))
	case short && !unnamed:
		for i, f := range e.Fields {
			g.into(f.Key, at+1+2*i)
			g.into(f.Value, at+2+2*i)
		}
		g.callHelper(recordName, at, 2*len(e.Fields))
	default:
		keyed := max(1, len(e.Fields)-len(elements)) // for 0, the VM would allocate a large map
		g.emit(lua.OP_NEWTABLE, at, min(len(elements), maxSizeHint), min(keyed, maxSizeHint))
		g.fill(e.Fields, at)
	}
}

func isString(e ast.Expr) bool {
	_, ok := e.(*ast.StringExpr)
	return ok
}

// fill stores a constructor's fields in the table in the register at. List elements are collected
// in the registers after it, and stored in blocks of 50.
func (g *generator) fill(fields []*ast.Field, at int) {
	block := 1
	pending := 0
	for i, f := range fields {
		free := at + 1 + pending
		switch {
		case f.Key != nil:
			key := g.operand(g.expression(f.Key, free), free)
			free = above(key, free)
			g.setField(at, key, isString(f.Key), g.operand(g.expression(f.Value, free), free))
		case i == len(fields)-1 && expands(f.Value):
			g.multiple(f.Value, free, lua.MultRet)
			g.setList(at, block, 0)
			return
		default:
			g.into(f.Value, free)
			pending++
		}
		if pending == lua.FieldsPerFlush || (pending > 0 && i == len(fields)-1) {
			g.setList(at, block, pending)
			block++
			pending = 0
		}
	}
}

// setList stores a block of count elements. A count of 0 stores all values that follow the table.
func (g *generator) setList(table, block, count int) {
	if block <= maxC {
		g.emit(lua.OP_SETLIST, table, count, block)
		return
	}
	g.emit(lua.OP_SETLIST, table, count, 0)
	g.word(uint32(block))
}

// setField generates table[key] = value for the given operands. named means that the key is a
// string constant.
func (g *generator) setField(table, key int, named bool, value int) {
	if named {
		g.emit(lua.OP_SETTABLEKS, table, key, value)
		return
	}
	g.chunk.slowInstructions = true
	g.emit(lua.OP_SETTABLE, table, key, value)
}
