package script

import (
	"slices"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
)

// Error messages name local variables, so the scope of each variable must be known. gopher-lua
// records where a scope begins, but records the wrong end for everything after a function's first
// block. As a workaround, the rewriter brackets blocks with dummy variables that have the following
// names. After compilation, endScopes uses these markers to correct the scopes, and the linker
// removes their instructions.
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
// instructions with filler.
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
