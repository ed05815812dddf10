package script

import (
	"slices"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
)

// This file contains the parts of the code generator that deal with names: local variables,
// upvalues, function definitions, and the globals that refer to native functions.

// A variable is a local variable of the function that is being generated or of an enclosing one.
type variable struct {
	info     *lua.DbgLocalInfo // the name and the scope, for error messages
	owner    *generator
	register int
	captured bool      // an inner function uses the variable as an upvalue
	shadowed *variable // what the name referred to before the declaration, or nil
}

// top returns the first register above the local variables.
func (g *generator) top() int { return len(g.locals) }

// declare turns the next registers into local variables with the given names.
func (g *generator) declare(names ...string) {
	for _, name := range names {
		g.use(g.top())
		info := &lua.DbgLocalInfo{Name: name, StartPc: g.next()}
		v := &variable{info: info, owner: g, register: g.top(), shadowed: g.visible[name]}
		g.proto.DbgLocals = append(g.proto.DbgLocals, info)
		g.locals = append(g.locals, v)
		g.visible[name] = v
	}
}

// forget ends the scope of the variables from register base up.
func (g *generator) forget(base int) {
	for _, v := range slices.Backward(g.locals[base:]) {
		v.info.EndPc = g.next()
		g.visible[v.info.Name] = v.shadowed
	}
	g.locals = g.locals[:base]
}

// hasCaptured reports whether a closure uses any variable from register base up.
func (g *generator) hasCaptured(base int) bool {
	return slices.ContainsFunc(g.locals[base:], func(v *variable) bool { return v.captured })
}

// closeUpvalues detaches the closures from the registers from base up, which are about to be reused.
func (g *generator) closeUpvalues(base int) {
	if g.hasCaptured(base) {
		g.emit(lua.OP_CLOSE, base, 0, 0)
	}
}

// upvalue returns the index by which the function refers to a variable of an enclosing function.
func (g *generator) upvalue(v *variable) int {
	if index := slices.Index(g.upvalues, v); index >= 0 {
		return index
	}
	if len(g.upvalues) == maxUpvalues {
		g.fail("function at line %d has more than %d upvalues", g.proto.LineDefined, maxUpvalues)
	}
	v.captured = true
	g.upvalues = append(g.upvalues, v)
	g.proto.DbgUpvalues = append(g.proto.DbgUpvalues, v.info.Name)
	g.proto.NumUpvalues++
	return len(g.upvalues) - 1
}

// name generates the value of an identifier.
func (g *generator) name(name string, at int) result {
	v := g.visible[name]
	switch {
	case v != nil && v.owner == g:
		return inRegister(v.register)
	case v != nil:
		return g.produce(lua.OP_GETUPVAL, at, g.upvalue(v))
	case g.linked("", name):
		return g.produce(lua.OP_LOADK, at, g.native("", name))
	}
	return g.produce(lua.OP_GETGLOBAL, at, g.constant(lua.LString(name)))
}

// A linker lists the native functions that the generator embeds as constants, which avoids table
// lookups at run time. For example, a single instruction loads redis.call. This is safe because
// scripts cannot modify the libraries.
type linker struct {
	natives natives
	// helpersOnly restricts linking to the helpers in operators.go. It is set for the code of a
	// function library, which sees a different set of globals while it is being loaded.
	helpersOnly bool
}

// linked reports whether a library's function is embedded. Global functions are in the library "".
func (l linker) linked(library, name string) bool {
	return !l.helpersOnly && l.natives[library][name] != nil
}

// nativeName identifies a native function among the constants.
type nativeName struct{ library, name string }

// native returns the index of the constant that holds a native function. The text of the constant
// is "library.name", from which describe obtains the name for error messages.
func (g *generator) native(library, name string) int {
	return g.intern(nativeName{library, name}, g.natives[library][name], library+"."+name)
}

// newGenerator starts a function. The parent is nil for the main function.
func (c *compiler) newGenerator(parent *generator) *generator {
	proto := &lua.FunctionProto{SourceName: c.source, LineDefined: c.line}
	return &generator{compiler: c, parent: parent, proto: proto, constants: map[any]int{}}
}

// body generates the statements of a function whose parameters have been declared.
func (g *generator) body(list []ast.Stmt, lastLine int) *lua.FunctionProto {
	g.statements(list)
	g.line = lastLine
	g.emit(lua.OP_RETURN, 0, 1, 0)
	g.forget(0)
	g.finish()
	return g.proto
}

// closure generates a function expression.
func (g *generator) closure(e *ast.FunctionExpr, at int) result {
	inner := g.newGenerator(g)
	inner.declare(e.ParList.Names...)
	inner.proto.NumParameters = uint8(inner.top())
	if e.ParList.HasVargs {
		// As in Lua 5.1, the table "arg" holds the extra arguments, unless the function uses "...".
		inner.proto.IsVarArg = lua.VarArgIsVarArg | lua.VarArgHasArg | lua.VarArgNeedsArg
		inner.declare("arg")
	}
	g.proto.FunctionPrototypes = append(g.proto.FunctionPrototypes, inner.body(e.Stmts, e.LastLine()))
	closure := g.produce(lua.OP_CLOSURE, at, len(g.proto.FunctionPrototypes)-1)
	// Each of the following words tells the VM where to find one upvalue.
	for _, v := range inner.upvalues {
		if v.owner == g {
			g.emit(lua.OP_MOVE, 0, v.register, 0)
		} else {
			g.emit(lua.OP_GETUPVAL, 0, g.upvalue(v), 0)
		}
	}
	return closure
}
