package script

import (
	"slices"

	lua "github.com/yuin/gopher-lua"
)

// A linker rewrites the bytecode of the Lua interpreter, gopher-lua, so that references to library
// functions become constants, which avoids table lookups at run time. This is safe because scripts
// cannot modify the libraries. For example, the two instructions that load redis.call into register
// r become one:
//
//	GETGLOBAL  r, "redis"     →  LOADK r, (the function redis.call)
//	GETTABLEKS r, r, "call"
//
// An instruction consists of an opcode and the operands A, B and C, which argA, argB and argC
// extract. Some instructions combine B and C into Bx, a constant's index, or sBx, a jump offset.
//
// Error messages are derived from the original bytecode. This works because the compiler has
// replaced each instruction's line number with its original index, which linking preserves (see
// chunk).
type linker struct {
	// natives holds the Lua functions that are implemented in Go, by library and name. Global
	// functions are in the library "".
	natives natives
	// helpersOnly restricts linking to the internal helper functions that the compiler substitutes
	// for operators such as % and #. It is set for the code of a function library, which sees a
	// different set of globals while it is being loaded.
	helpersOnly bool
}

// link returns a linked copy of a function and of all functions nested in it.
func (l linker) link(original *lua.FunctionProto) *lua.FunctionProto {
	p := *original
	p.Code = slices.Clone(p.Code)
	p.FunctionPrototypes = slices.Clone(p.FunctionPrototypes)
	for i, inner := range p.FunctionPrototypes {
		p.FunctionPrototypes[i] = l.link(inner)
	}
	targets := jumpTargets(original)
	constants := map[*lua.LFunction]int{}
	for pc, inst := range instructions(original) {
		// LOADK cannot address a constant whose index exceeds maxBx.
		if opcode(inst) != lua.OP_GETGLOBAL || len(p.Constants) > maxBx {
			continue
		}
		fn, length := l.resolve(original, pc, targets[pc+1])
		if fn == nil {
			continue
		}
		if _, ok := constants[fn]; !ok {
			constants[fn] = len(p.Constants)
			p.Constants = append(p.Constants, fn)
		}
		p.Code[pc] = instruction(lua.OP_LOADK, argA(inst), constants[fn])
		if length == 2 {
			p.Code[pc+1] = filler
		}
	}
	original.Constants = p.Constants // share one constant list between the two versions
	removeFillers(&p)
	original.DbgSourcePositions = nil
	return &p
}

// filler marks an instruction for removal. It is a NOP whose A operand (bits 18 to 25) is 0xff,
// which distinguishes it from the compiler's own NOP. That NOP must be preserved when it follows a
// test.
const filler = uint32(lua.OP_NOP)<<26 | 0xff<<18

// removeFillers deletes all filler instructions from p and adjusts the jump offsets.
func removeFillers(p *lua.FunctionProto) {
	newIndex := make([]int, len(p.Code)+1) // new index of each instruction
	for pc, inst := range p.Code {
		newIndex[pc+1] = newIndex[pc]
		if inst != filler {
			newIndex[pc+1]++
		}
	}
	for pc, inst := range instructions(p) {
		if op := opcode(inst); op == lua.OP_JMP || op == lua.OP_FORLOOP || op == lua.OP_FORPREP {
			distance := newIndex[pc+1+argSbx(inst)] - newIndex[pc+1]
			// A jump offset is signed, and is stored with a bias of maxBx/2.
			p.Code[pc] = instruction(op, argA(inst), distance+maxBx>>1)
		}
	}
	code := make([]uint32, newIndex[len(p.Code)])
	positions := make([]int, newIndex[len(p.Code)])
	for pc, inst := range p.Code {
		if inst != filler {
			code[newIndex[pc]], positions[newIndex[pc]] = inst, p.DbgSourcePositions[pc]
		}
	}
	p.Code = code
	p.DbgSourcePositions = positions
	p.DbgLocals = nil // their instruction ranges are no longer valid
}

// resolve returns the native function that the GETGLOBAL at pc loads, either alone or together with
// the next instruction, and the number of instructions involved. It returns nil if there is no such
// function. nextIsTarget is true if the next instruction is a jump target, in which case the two
// cannot be merged.
func (l linker) resolve(p *lua.FunctionProto, pc int, nextIsTarget bool) (*lua.LFunction, int) {
	name := p.Constants[argBx(p.Code[pc])].String()
	register := argA(p.Code[pc])
	if fn := l.natives[helperLibrary][name]; fn != nil || l.helpersOnly {
		return fn, 1
	}
	if fn := l.natives[""][name]; fn != nil {
		return fn, 1
	}
	next := p.Code[pc+1]
	if nextIsTarget || opcode(next) != lua.OP_GETTABLEKS || argA(next) != register || argB(next) != register {
		return nil, 0
	}
	return l.natives[name][constantText(p, argC(next))], 2
}

// jumpTargets returns the set of instructions that are targets of a jump, such as the point at
// which an "and" or "or" expression continues.
func jumpTargets(p *lua.FunctionProto) map[int]bool {
	targets := map[int]bool{}
	for pc, inst := range instructions(p) {
		if opcode(inst) == lua.OP_JMP {
			targets[pc+1+argSbx(inst)] = true
		}
	}
	return targets
}
