package script

import (
	"slices"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
)

// Error messages name local variables, so the scope of each variable must be known. The compiler,
// gopher-lua, lists a function's variables in DbgLocals, each with the range of instructions
// (StartPc to EndPc) in which it is visible. It records where a scope begins, but records the wrong
// end for everything after a function's first block.
//
// As a workaround, blocks are bracketed before compilation with dummy variables that have the
// following names. For example, "if c then local x end" becomes:
//
//	do
//		do local (begin) end
//		if c then local x end
//		do local (end) end
//	end
//
// DbgLocals then lists (begin), x and (end) in that order, and the start of (end), which is
// reliable, is where x goes out of scope. After compilation, endScopes uses the markers in this way
// to correct the scopes, and the linker removes their instructions.
const (
	beginMark = "(begin)"
	elseMark  = "(else)" // ends one block and begins the next
	endMark   = "(end)"
	loopMark  = "(loop)" // prevents a loop from starting with a jump; see rewriter.loop
)

// mark returns the statement "do local NAME end".
func mark(at ast.Stmt, name string) ast.Stmt {
	b := newBlock(at)
	b.add(&ast.LocalAssignStmt{Names: []string{name}})
	return &b.DoBlockStmt
}

// markScope wraps a statement that contains blocks in begin and end markers.
func markScope(s ast.Stmt) ast.Stmt {
	if ifStmt, ok := s.(*ast.IfStmt); ok && len(ifStmt.Else) > 0 {
		ifStmt.Else = slices.Insert(ifStmt.Else, 0, mark(s, elseMark))
	}
	b := newBlock(s)
	b.Stmts = []ast.Stmt{mark(s, beginMark), s, mark(s, endMark)}
	return &b.DoBlockStmt
}

// endScopes corrects the end of each local variable's scope in p, and replaces the markers'
// instructions with filler, a no-op that the linker removes. It keeps a stack of the variables that
// are in scope, and each end or else marker pops those declared since the start of its block.
func endScopes(p *lua.FunctionProto) {
	var locals, open []*lua.DbgLocalInfo
	var begins []int // for each open block, the index of its first variable in open
	for _, v := range p.DbgLocals {
		switch v.Name {
		case beginMark, loopMark:
		case elseMark, endMark:
			last := len(begins) - 1
			for _, local := range open[begins[last]:] {
				local.EndPc = v.StartPc
			}
			open = open[:begins[last]]
			begins = begins[:last]
		default:
			v.EndPc = len(p.Code)
			locals = append(locals, v)
			open = append(open, v)
			continue
		}
		if v.Name == beginMark || v.Name == elseMark {
			begins = append(begins, len(open))
		}
		// Only markers reach this point. The instruction just before a marker's scope is the one
		// that initializes it.
		p.Code[v.StartPc-1] = filler
	}
	p.DbgLocals = locals
}
