package script

import (
	"slices"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
)

// Error messages name local variables. gopher-lua records where each begins, but its record of the end
// is wrong after the first block of a function. So the rewriter marks the blocks with variables of its
// own, endScopes reads the marks, and the linker removes their instructions.
const (
	beginMark = "(begin)"
	elseMark  = "(else)" // ends a block and begins the next
	endMark   = "(end)"
	loopMark  = "(loop)" // only keeps a loop from beginning with a jump: see rewriter.loop
)

// mark returns: do local name end
func mark(at ast.Stmt, name string) ast.Stmt {
	b := newBlock(at)
	b.add(&ast.LocalAssignStmt{Names: []string{name}})
	return &b.DoBlockStmt
}

// markScope returns a statement that has blocks, between marks.
func markScope(s ast.Stmt) ast.Stmt {
	if choice, ok := s.(*ast.IfStmt); ok && len(choice.Else) > 0 {
		choice.Else = slices.Insert(choice.Else, 0, mark(s, elseMark))
	}
	b := newBlock(s)
	b.Stmts = []ast.Stmt{mark(s, beginMark), s, mark(s, endMark)}
	return &b.DoBlockStmt
}

// endScopes corrects the ends of a function's variables, and replaces the marks by the filler.
func endScopes(p *lua.FunctionProto) {
	var all, open []*lua.DbgLocalInfo
	var begins []int // of the open blocks, in open
	for _, v := range p.DbgLocals {
		switch v.Name {
		case beginMark, loopMark:
		case elseMark, endMark:
			last := len(begins) - 1
			for _, ended := range open[begins[last]:] {
				ended.EndPc = v.StartPc
			}
			open = open[:begins[last]]
			begins = begins[:last]
		default:
			v.EndPc = len(p.Code)
			all = append(all, v)
			open = append(open, v)
			continue
		}
		if v.Name == beginMark || v.Name == elseMark {
			begins = append(begins, len(open))
		}
		p.Code[v.StartPc-1] = filler
	}
	p.DbgLocals = all
}
