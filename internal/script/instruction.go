package script

// An instruction has up to three operands. Below, R[x] is a register and K[x] is a constant. RK[x]
// is R[x], or K[^x] if x is negative. A count of allResults means "up to thread.top".
type instruction struct {
	op opcode
	a  uint8
	b  int16
	c  int32
}

type opcode uint8

const (
	opMove       opcode = iota // R[a] = R[b]
	opConstant                 // R[a] = K[c]
	opGetUpvalue               // R[a] = upvalue b
	opGetGlobal                // R[a] = the global K[c]
	opGetTable                 // R[a] = R[b][RK[c]]
	opGetField                 // the same for a string constant
	opSelf                     // R[a], R[a+1] = R[b][RK[c]], R[b]
	opNewTable                 // R[a] = a table for c elements and b other keys
	opClosure                  // R[a] = a closure of the nested function c
	opAdd                      // R[a] = RK[b] + RK[c], and likewise up to opPower
	opSubtract
	opMultiply
	opDivide
	opModulo
	opPower
	opNegate     // R[a] = -R[b]
	opNot        // R[a] = not R[b]
	opLength     // R[a] = #R[b]
	opConcat     // R[a] = R[b] .. ... .. R[c]
	opTestSet    // like opTest for R[b], but sets R[a] = R[b] if it jumps
	opCall       // c values from R[a] = R[a](b values from R[a+1])
	opTailCall   // return R[a](b values from R[a+1])
	opVararg     // c values from R[a] = ...
	opForPrepare // checks the index, limit and step in R[a] to R[a+2], and jumps by c
	opForLoop    // advances the index; jumps by c and copies the index to R[a+3] if it is in range
	opForNext    // b values from R[a+3] = R[a](R[a+1], R[a+2]); jumps by c unless the first is nil
	// The remaining instructions do not write to a register.
	opSetUpvalue // upvalue b = R[a]
	opSetGlobal  // the global K[c] = R[a]
	opSetTable   // R[a][RK[b]] = RK[c]
	opSetField   // the same for a string constant
	opSetList    // b elements of R[a] from index c+1 = the values from R[a+1]
	opJump       // skips c instructions
	opEqual      // executes the following jump only if (RK[b] == RK[c]) is a, and likewise for < and <=
	opLess
	opLessEqual
	opTest   // executes the following jump only if the truth value of R[a] is c
	opReturn // returns b values from R[a]; c instructions follow
	opClose  // ends the scope of the shared variables from R[a] up
)

// registers is the part of the stack that starts at a function's register 0. It can be indexed by
// any byte, so Go needs no bounds checks to keep the interpreter within it.
type registers [256]value

// operand returns RK[x] in the function p.
func (r *registers) operand(p *prototype, x int) value {
	if x < 0 {
		return p.constants[^x]
	}
	return r[uint8(x)]
}
