package script

import (
	"fmt"
	"strconv"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// site returns the chunk and the instruction that a function of the call stack is at. Level 0 is the running
// function, level 1 its caller. It is not ok for a function written in Go.
func (L thread) site(level int) (c *chunk, instruction int, ok bool) {
	var frame *lua.Debug
	for i := 0; i <= level; i++ {
		if frame, ok = L.GetStack(i); !ok {
			return nil, 0, false
		}
		if fn, err := L.GetInfo("fSl", frame, lua.LNil); err != nil {
			return nil, 0, false
		} else if fn == L.guard { // not there in Lua
			level++
		}
	}
	return L.siteOf(frame)
}

// siteOf is site for a frame whose source and line are filled in.
func (L thread) siteOf(frame *lua.Debug) (c *chunk, instruction int, ok bool) {
	number, marked := strings.CutPrefix(frame.Source, nameMark)
	if !marked {
		return nil, 0, false
	}
	i, _ := strconv.Atoi(number)
	if uint(i) >= uint(len(L.chunks)) { // a function of this package, written in Lua
		return nil, 0, false
	}
	return L.chunks[i], frame.CurrentLine, true
}

// where is the beginning of a message about the function at a level: "user_script:3: ". It is empty if that
// function is written in Go.
func (L thread) where(level int) string {
	c, instruction, ok := L.site(level)
	if !ok {
		return ""
	}
	return c.position(instruction) + ": "
}

// fail raises an error in the function that called the running one.
func (L thread) fail(format string, args ...any) {
	L.raiseText(L.where(1) + message(format, args))
}

// message formats a text. As in C, the texts in args end at their first zero byte.
func message(format string, args []any) string {
	for i, arg := range args {
		if text, ok := arg.(string); ok {
			args[i], _, _ = strings.Cut(shortError(text), "\x00")
		}
	}
	return fmt.Sprintf(format, args...)
}

// raise raises any value as an error. It does not return.
func (L thread) raise(value lua.LValue) {
	L.Error(value, 0)
}

// raiseText raises a string as it is, without a position.
func (L thread) raiseText(text string) { L.raise(lua.LString(text)) }

// onError is called by the VM for each error, with the error value on top of the stack.
func (L thread) onError() {
	if L.meter.stopped == ErrQuota { // this error is never read
		panic(&lua.ApiError{Type: lua.ApiErrorRun, Object: lua.LNil, StackTrace: "-"})
	}
	value := L.Get(-1)
	if text, ok := value.(lua.LString); ok && strings.HasPrefix(string(text), nameMark) {
		value = lua.LString(L.explain(string(text)))
	}
	L.failedAt()
	// With a stack trace in place, gopher-lua does not make one, which takes long for a deep stack.
	panic(&lua.ApiError{Type: lua.ApiErrorRun, Object: value, StackTrace: "-"})
}

// failedAt records the position for the end of the reply: "on @user_script:3.".
func (L thread) failedAt() {
	for level := range 2 {
		if c, instruction, ok := L.site(level); ok {
			L.position = "@" + c.position(instruction)
			return
		}
	}
	L.position = "=[C]:-1"
}

// explain words an error of the VM as Lua 5.1 does.
func (L thread) explain(raw string) string {
	_, text, _ := strings.Cut(raw, ": ")
	c, instruction, ok := L.site(0)
	if !ok { // raised on behalf of a function in Go
		return plainText(text)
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
		if _, ok := toNumber(o.value(operand)); ok {
			operand = argC(inst)
		}
	case text == "__len undefined":
		verb = "get length of"
	case text != "__unm undefined":
		return c.position(instruction) + ": " + plainText(text)
	}
	return c.position(instruction) + ": " + o.typeError(verb, operand, o.value(operand))
}

var plainTexts = map[string]string{
	"for statement init must be a number":  "'for' initial value must be a number",
	"for statement limit must be a number": "'for' limit must be a number",
	"for statement step must be a number":  "'for' step must be a number",
	"too many recursions in gettable":      "loop in gettable",
	"too many recursions in settable":      "loop in settable",
	"registry overflow":                    "stack overflow",
}

func plainText(text string) string {
	if other, ok := plainTexts[text]; ok {
		return other
	}
	if types, ok := strings.CutPrefix(text, "attempt to compare "); ok {
		if a, b, _ := strings.Cut(types, " with "); a == b {
			return "attempt to compare two " + a + " values"
		}
	}
	return text
}

// operands are those of the instruction that failed.
type operands struct {
	L     *lua.LState
	proto *lua.FunctionProto
	pc    int
}

func (o operands) value(operand int) lua.LValue {
	if operand&constantBit != 0 {
		return o.proto.Constants[operand&^constantBit]
	}
	frame, _ := o.L.GetStack(0)
	_, v := o.L.GetLocal(frame, operand+1)
	return v
}

// typeError returns a text such as "attempt to index field 'x' (a nil value)". v is the value of the operand.
func (o operands) typeError(verb string, operand int, v lua.LValue) string {
	if operand&constantBit == 0 {
		if kind, name := describe(o.proto, o.pc, operand); kind != "" {
			return fmt.Sprintf("attempt to %s %s '%s' (a %s value)", verb, kind, name, v.Type())
		}
	}
	return fmt.Sprintf("attempt to %s a %s value", verb, v.Type())
}

// badOperand raises the error for the n-th operand (from 1) of an operation that the running function
// carries out: a helper that was called in the operation's place, or a metamethod of strings.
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
		operand = argA(inst) + n
	case n == 2 && op != lua.OP_UNM:
		operand = argC(inst)
	}
	text := operands{proto: p, pc: pc}.typeError(verb, operand, v)
	L.raiseText(L.where(1) + text)
}

// badArgument raises the error for an argument (from 1) of the running function.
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
	text := message(format, args)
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
