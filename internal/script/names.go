package script

import (
	"iter"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// This file analyzes bytecode to find the variable names that appear in error messages, such as the
// x in "attempt to index field 'x' (a nil value)". The VM knows only which register held the bad
// value, so describe finds the local variable in that register, or else the instruction that last
// wrote to it.
//
// The following functions decode the fields of an instruction, as defined in gopher-lua's
// opcode.go. From the highest bit down, an instruction consists of the opcode (6 bits) and the
// operands A (8), C (9) and B (9). Bx is C and B read as one number, and sBx is its signed form.

func opcode(inst uint32) int { return int(inst >> 26) }
func argA(inst uint32) int   { return int(inst>>18) & 0xff }
func argB(inst uint32) int   { return int(inst & 0x1ff) }
func argC(inst uint32) int   { return int(inst>>9) & 0x1ff }
func argBx(inst uint32) int  { return int(inst & 0x3ffff) }
func argSbx(inst uint32) int { return argBx(inst) - 0x3ffff>>1 }

// These are the largest values of the operands C and Bx.
const (
	maxC  = 0x1ff
	maxBx = 0x3ffff
)

// instruction encodes an instruction. To set the B and C operands, pass C<<9 | B as bx.
func instruction(op, a, bx int) uint32 { return uint32(op)<<26 | uint32(a)<<18 | uint32(bx) }

// instructions iterates over the instructions of p and their indexes. It skips code words that hold
// data for the preceding instruction.
func instructions(p *lua.FunctionProto) iter.Seq2[int, uint32] {
	return func(yield func(int, uint32) bool) {
		for pc := 0; pc < len(p.Code); pc++ {
			inst := p.Code[pc]
			if !yield(pc, inst) {
				return
			}
			switch {
			case opcode(inst) == lua.OP_SETLIST && argC(inst) == 0:
				pc++
			case opcode(inst) == lua.OP_CLOSURE:
				pc += int(p.FunctionPrototypes[argBx(inst)].NumUpvalues)
			}
		}
	}
}

// constantBit is set in an operand that refers to a constant instead of a register.
const constantBit = 1 << 8

// describe returns the kind and name by which the source refers to the value in a register at
// instruction pc. For example, it returns ("field", "x") for t.x. It returns empty strings for an
// unnamed value, such as the result of an addition.
func describe(p *lua.FunctionProto, pc, register int) (kind, name string) {
	if local := localName(p, pc, register); local != "" {
		if local[0] == '(' { // internal to the VM, such as a loop limit
			return "", ""
		}
		return "local", local
	}
	at := lastWrite(p, pc, register)
	if at < 0 {
		return "", ""
	}
	inst := p.Code[at]
	switch opcode(inst) {
	case lua.OP_MOVE, lua.OP_MOVEN:
		// The value was copied from a lower register, which may be a local variable, so describe
		// that register instead.
		if argB(inst) < argA(inst) {
			return describe(p, at, argB(inst))
		}
	case lua.OP_GETGLOBAL:
		return "global", p.Constants[argBx(inst)].String()
	case lua.OP_LOADK:
		if p.Constants[argBx(inst)].Type() != lua.LTFunction {
			break
		}
		// The compiler has embedded a native function; see generator.native.
		library, name, _ := strings.Cut((*constantTexts(p))[argBx(inst)], ".")
		if library == "" {
			return "global", name
		}
		return "field", name
	case lua.OP_GETUPVAL:
		return "upvalue", p.DbgUpvalues[argB(inst)]
	case lua.OP_GETTABLE, lua.OP_GETTABLEKS:
		return "field", constantText(p, argC(inst))
	case lua.OP_SELF:
		return "method", constantText(p, argC(inst))
	}
	return "", ""
}

// localName returns the name of the local variable that occupies a register at instruction pc, or
// "" if there is none.
func localName(p *lua.FunctionProto, pc, register int) string {
	// The variables that are in scope at pc occupy registers 0, 1, 2 and so on, in order of
	// declaration.
	for _, v := range p.DbgLocals {
		if v.StartPc > pc {
			break
		}
		if pc < v.EndPc {
			if register == 0 {
				return v.Name
			}
			register--
		}
	}
	return ""
}

// constantText returns the string constant that an operand refers to, or "?" if it is not one.
func constantText(p *lua.FunctionProto, operand int) string {
	if operand&constantBit != 0 {
		if s, ok := p.Constants[operand&^constantBit].(lua.LString); ok {
			return string(s)
		}
	}
	return "?"
}

// lastWrite returns the index of the last instruction before pc that writes to a register, or -1 if
// there is none.
func lastWrite(p *lua.FunctionProto, pc, register int) int {
	last := -1
	for i := 0; i < pc; i++ {
		inst := p.Code[i]
		a := argA(inst)
		b := argB(inst)
		writes := a == register
		switch opcode(inst) {
		case lua.OP_SETGLOBAL, lua.OP_SETUPVAL, lua.OP_SETTABLE, lua.OP_SETTABLEKS, lua.OP_EQ, lua.OP_LT, lua.OP_LE,
			lua.OP_TEST, lua.OP_RETURN, lua.OP_CLOSE:
			writes = false
		case lua.OP_SETLIST:
			writes = false
			if argC(inst) == 0 { // followed by the block number
				i++
			}
		case lua.OP_JMP:
			writes = false
			// Follow a forward jump, unless it would skip past pc.
			if to := i + 1 + argSbx(inst); to > i && to <= pc {
				i = to - 1
			}
		case lua.OP_LOADNIL:
			writes = a <= register && register <= b
		case lua.OP_SELF:
			writes = register == a || register == a+1
		case lua.OP_CALL, lua.OP_TAILCALL:
			writes = register >= a
		case lua.OP_TFORLOOP:
			writes = register >= a+2
		case lua.OP_FORLOOP, lua.OP_FORPREP:
			writes = a <= register && register <= a+3
		case lua.OP_VARARG:
			writes = register >= a && (b == 0 || register < a+b-1)
		case lua.OP_CLOSURE: // followed by one word for each upvalue
			i += int(p.FunctionPrototypes[argBx(inst)].NumUpvalues)
		}
		if writes {
			last = min(i, pc-1)
		}
	}
	return last
}
