package script

// This file recognizes code that release 0.6.0 may be unable to compile. Every node compiles the
// stored libraries, so LoadLibrary rejects such code until the cluster has reached version 7.
//
// The lexer notices the few tokens that release 0.6.0 rejects. That release also needs more
// registers and instructions for the same source, and has lower limits for jumps and constants. The
// estimates below are upper bounds on its needs.

const (
	oldMaxJump      = 1<<17 - 1
	oldMaxConstants = 1<<18 - 16 // the compiler adds a few of its own
)

// checkOldRegisters is called for each register in use. The old compiler needs up to two more for
// any operator, and g.oldRegisters more for the enclosing concatenations, constructors and targets.
func (g *generator) checkOldRegisters(register int) {
	if register+2+g.oldRegisters >= maxRegisters {
		g.chunk.needsV7 = true
	}
}

// oldFieldRegisters returns the additional registers that the old compiler holds while it evaluates
// a keyed field of a constructor. Below register 64, it keeps up to 12 fields in pairs of registers.
func (g *generator) oldFieldRegisters(field, fields, at int) int {
	if fields > 12 {
		return 1
	}
	return max(min(2*field+1, 64+2*12-at-g.oldRegisters), 1)
}

// checkOldJump is called for each jump. The old compiler needs up to five instructions for one of
// ours, and g.oldInstructions more for the upvalues of nested functions.
func (g *generator) checkOldJump(offset int) {
	if 5*(max(offset, -offset)+1)+g.oldInstructions > oldMaxJump {
		g.chunk.needsV7 = true
	}
}

// checkOldConstants is called for each finished function.
func (g *generator) checkOldConstants() {
	if max(len(g.proto.constants), len(g.proto.nested)) > oldMaxConstants {
		g.chunk.needsV7 = true
	}
}
