package script

import (
	"fmt"
	"strconv"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// This file raises errors from native functions (Lua functions implemented in Go), and translates
// the errors of the interpreter, gopher-lua, into the messages that Lua 5.1 would produce. Scripts
// can inspect these messages through pcall, so the wording must match Redis.
//
// Lua's messages name the offending variable, which requires knowing the instruction that failed.
// gopher-lua reports only a source name and a line, so the compiler stores other information in
// them: the name is nameMark followed by the number of a chunk (a compiled piece of source), and
// the line is the index of an instruction in that chunk.
//
// For example, if t.x is nil, then t.x.y fails with gopher-lua's "attempt to index a non-table
// ...". translateVMError locates the instruction, picks the operand (A, B or C) that holds the
// indexed value, and calls describe to find out where that value came from. The result is
// "user_script:1: attempt to index field 'x' (a nil value)".
//
// The receiver L is the running Lua state. Raising an error panics, so functions such as fail never
// return.

// site returns the chunk and the current instruction of the function at the given level of the call
// stack. Level 0 is the running function and level 1 is its caller. If that function is native, ok
// is false.
func (L thread) site(level int) (c *chunk, instruction int, ok bool) {
	var frame *lua.Debug
	for i := 0; i <= level; i++ {
		if frame, ok = L.GetStack(i); !ok {
			return nil, 0, false
		}
		// "fSl" returns the frame's function, and fills in its source and current line.
		if fn, err := L.GetInfo("fSl", frame, lua.LNil); err != nil {
			return nil, 0, false
		} else if fn == L.guard { // skip a frame that real Lua would not have
			level++
		}
	}
	return L.siteOf(frame)
}

// siteOf is like site, but takes a frame whose source and line have already been filled in.
func (L thread) siteOf(frame *lua.Debug) (c *chunk, instruction int, ok bool) {
	number, marked := strings.CutPrefix(frame.Source, nameMark)
	if !marked {
		return nil, 0, false
	}
	i, _ := strconv.Atoi(number)
	if uint(i) >= uint(len(L.chunks)) { // one of this package's own Lua functions
		return nil, 0, false
	}
	return L.chunks[i], frame.CurrentLine, true
}

// where returns the position prefix for an error in the function at the given level, for example
// "user_script:3: ". It returns an empty string for a native function.
func (L thread) where(level int) string {
	c, instruction, ok := L.site(level)
	if !ok {
		return ""
	}
	return c.position(instruction) + ": "
}

// fail raises an error that is attributed to the caller of the running function, like luaL_error.
func (L thread) fail(format string, args ...any) {
	L.raiseText(L.where(1) + formatError(format, args))
}

// formatError formats an error message. As in C, string arguments are truncated at their first zero
// byte.
func formatError(format string, args []any) string {
	for i, arg := range args {
		if text, ok := arg.(string); ok {
			args[i], _, _ = strings.Cut(shortError(text), "\x00")
		}
	}
	return fmt.Sprintf(format, args...)
}

// raise raises an arbitrary Lua value as an error. It does not return.
func (L thread) raise(value lua.LValue) {
	L.Error(value, 0)
}

// raiseText raises text as an error without adding a position.
func (L thread) raiseText(text string) { L.raise(lua.LString(text)) }

// onError is the VM's error handler. It is called for every error, with the error value on top of
// the stack.
func (L thread) onError() {
	if L.meter.stopped == ErrQuota { // the error is never reported, so skip formatting it
		panic(&lua.ApiError{Type: lua.ApiErrorRun, Object: lua.LNil, StackTrace: "-"})
	}
	value := L.Get(-1)
	if text, ok := value.(lua.LString); ok && strings.HasPrefix(string(text), nameMark) {
		value = lua.LString(L.translateVMError(string(text)))
	}
	L.recordErrorPosition()
	// A nonempty StackTrace stops gopher-lua from building a real one, which is slow for a deep
	// stack.
	panic(&lua.ApiError{Type: lua.ApiErrorRun, Object: value, StackTrace: "-"})
}

// recordErrorPosition records the position of the error for the suffix of the error reply, such as
// "on @user_script:3.".
func (L thread) recordErrorPosition() {
	for level := range 2 {
		if c, instruction, ok := L.site(level); ok {
			L.position = "@" + c.position(instruction)
			return
		}
	}
	// Neither the running function nor its caller is Lua code. This is how Redis shows the position
	// of a C function.
	L.position = "=[C]:-1"
}

// translateVMError translates an error message from the VM into the wording of Lua 5.1. For a type
// error, it inspects the failed instruction to find the offending operand, so that the message can
// name the variable.
func (L thread) translateVMError(raw string) string {
	_, text, _ := strings.Cut(raw, ": ")
	c, instruction, ok := L.site(0)
	if !ok { // raised on behalf of a native function
		return translateMessage(text)
	}
	p, pc := c.locate(instruction)
	inst := p.Code[pc]
	o := operands{L: L.LState, proto: p, pc: pc}
	verb := "perform arithmetic on"
	operand := argB(inst)
	switch op := opcode(inst); {
	case text == "attempt to call a non-function object":
		verb = "call"
		operand = argA(inst)
	case strings.HasPrefix(text, "attempt to index a non-table"):
		verb = "index"
		if op == lua.OP_SETTABLE || op == lua.OP_SETTABLEKS {
			operand = argA(inst)
		}
	case strings.HasPrefix(text, "cannot perform"):
		// If the left operand (B) is numeric, the right operand (C) must have caused the error.
		if _, ok := toNumber(o.value(operand)); ok {
			operand = argC(inst)
		}
	case text == "__len undefined":
		verb = "get length of"
	case text != "__unm undefined":
		return c.position(instruction) + ": " + translateMessage(text)
	}
	return c.position(instruction) + ": " + o.typeError(verb, operand, o.value(operand))
}

// luaMessages maps gopher-lua's messages to Lua's, for errors that do not name a variable.
var luaMessages = map[string]string{
	"for statement init must be a number":  "'for' initial value must be a number",
	"for statement limit must be a number": "'for' limit must be a number",
	"for statement step must be a number":  "'for' step must be a number",
	"too many recursions in gettable":      "loop in gettable",
	"too many recursions in settable":      "loop in settable",
	"registry overflow":                    "stack overflow",
}

// translateMessage returns Lua's wording for a gopher-lua error that does not name a variable.
func translateMessage(text string) string {
	if translated, ok := luaMessages[text]; ok {
		return translated
	}
	if types, ok := strings.CutPrefix(text, "attempt to compare "); ok {
		if a, b, _ := strings.Cut(types, " with "); a == b {
			return "attempt to compare two " + a + " values"
		}
	}
	return text
}

// operands provides access to the operands of the instruction that failed.
type operands struct {
	L     *lua.LState
	proto *lua.FunctionProto
	pc    int
}

// value returns the current value of an operand, which is either a constant or a register.
func (o operands) value(operand int) lua.LValue {
	if operand&constantBit != 0 {
		return o.proto.Constants[operand&^constantBit]
	}
	frame, _ := o.L.GetStack(0)
	_, v := o.L.GetLocal(frame, operand+1)
	return v
}

// typeError returns a message such as "attempt to index field 'x' (a nil value)" for an operand
// whose value is v.
func (o operands) typeError(verb string, operand int, v lua.LValue) string {
	if operand&constantBit == 0 {
		if kind, name := describe(o.proto, o.pc, operand); kind != "" {
			return fmt.Sprintf("attempt to %s %s '%s' (a %s value)", verb, kind, name, v.Type())
		}
	}
	return fmt.Sprintf("attempt to %s a %s value", verb, v.Type())
}

// badOperand raises a type error for operand n (counting from 1) of the operator that the running
// function implements. That function is either a helper that the compiler substituted for the
// operator, or a string metamethod.
func (L thread) badOperand(verb string, n int, v lua.LValue) {
	c, instruction, ok := L.site(1)
	if !ok {
		L.raiseText(fmt.Sprintf("attempt to %s a %s value", verb, v.Type()))
	}
	p, pc := c.locate(instruction)
	inst := p.Code[pc]
	operand := argB(inst)
	switch op := opcode(inst); {
	case op == lua.OP_CALL || op == lua.OP_TAILCALL:
		// A call keeps its function in register A, and its arguments in the registers after it.
		operand = argA(inst) + n
	case n == 2 && op != lua.OP_UNM:
		operand = argC(inst)
	}
	text := operands{proto: p, pc: pc}.typeError(verb, operand, v)
	L.raiseText(L.where(1) + text)
}

// badArgument raises an error about argument n (counting from 1) of the running function, like
// luaL_argerror.
func (L thread) badArgument(n int, format string, args ...any) {
	kind := ""
	name := ""
	if c, instruction, ok := L.site(1); ok {
		p, pc := c.locate(instruction)
		switch inst := p.Code[pc]; opcode(inst) {
		case lua.OP_CALL, lua.OP_TAILCALL, lua.OP_TFORLOOP:
			kind, name = describe(p, pc, argA(inst))
		}
	}
	text := formatError(format, args)
	// In s:f(x), the receiver is argument 1, but Lua's messages count from x.
	if kind == "method" {
		n--
		if n == 0 {
			L.fail("calling '%s' on bad self (%s)", name, text)
		}
	}
	if kind == "" {
		name = "?"
	}
	L.fail("bad argument #%d to '%s' (%s)", n, name, text)
}
